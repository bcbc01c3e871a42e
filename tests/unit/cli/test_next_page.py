"""The suggested command for the next page has the filters of the first one."""

from __future__ import annotations

import json
import shlex
from pathlib import Path

import pytest

from harness.servers.http_server import QuietHandler, listening
from polyshare.cli import main

ASSET = {
    "id": "01a2835f-2b4d-71e2-ac55-b8aea5031a92",
    "kind": "dataset",
    "organisation": "acme",
    "name": "iris",
    "version": 1,
    "state": "registered",
    "visibility": "public",
    "created": 0,
    "address": None,
    "revoked": False,
    "erased": False,
}


@pytest.mark.parametrize(
    "command",
    [
        'polyshare list "two words" --kind dataset --organisation acme --name iris --limit 1',
        "polyshare list --limit 50",
        "polyshare list --limit 50 -- -b",
        "polyshare audit --organisation acme --asset acme/iris",
        "polyshare audit",
    ],
)
def test_next_page_keeps_the_filters(
    command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    class Handler(QuietHandler):
        def do_GET(self) -> None:
            body = json.dumps({"assets": [ASSET], "entries": [], "cursor": "7"}).encode()
            self.send_response(200)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    with listening(Handler) as url:
        monkeypatch.setenv("POLYSHARE_URL", f"{url}/{{function}}")
        assert main(shlex.split(command)[1:]) == 0
    options, separator, words = command.partition(" -- ")
    assert capsys.readouterr().out.splitlines()[-1] == f"next  {options} --cursor 7{separator}{words}"

"""Registering files that are elsewhere."""

from __future__ import annotations

import hashlib
from functools import partial
from http.server import SimpleHTTPRequestHandler
from pathlib import Path

import fsspec
import pytest

from harness.servers.http_server import listening
from polyshare import errors
from polyshare.client.integrations.origins import local
from polyshare.core.disk.progress import Silent
from polyshare.core.disk.scan import scan


def test_a_folder_is_downloaded_for_the_registration() -> None:
    fsspec.filesystem("memory").pipe({"/origin/a/x": b"1", "/origin/.hidden": b"2", "/origin/y": b"3"})
    with local("memory://origin", Silent()) as origin:
        folder = origin.path
        assert [(folder / path).read_bytes() for path in ("a/x", "y", ".hidden")] == [b"1", b"3", b""]
        assert scan(folder)[1] == [".hidden"]
        assert origin.metadata == {"origin": "memory://origin"}
    assert not folder.exists()


@pytest.fixture
def url(tmp_path):
    (tmp_path / "model.bin").write_bytes(b"weights")
    with listening(partial(SimpleHTTPRequestHandler, directory=tmp_path)) as server:
        yield f"{server}/model.bin"


def test_the_hash_of_a_url_is_checked(url: str) -> None:
    with local(f"{url}#sha256={hashlib.sha256(b'weights').hexdigest()}", Silent()) as origin:
        assert (origin.path.name, origin.path.read_bytes()) == ("model.bin", b"weights")
    with (
        pytest.raises(errors.Mismatch, match="is not a file with SHA-256"),
        local(f"{url}#sha256={'0' * 64}", Silent()),
    ):
        pass
    with pytest.raises(errors.Invalid, match="add its hash"), local(url, Silent()):
        pass


@pytest.mark.parametrize(
    ("url", "error", "text"),
    [
        ("unknown://a/b", errors.Invalid, "Protocol not known"),
        ("s3://a/b", errors.Misconfigured, "Install s3fs"),
        ("memory://nothing", errors.NotFound, "there is nothing at"),
    ],
)
def test_a_wrong_url_is_explained(url: str, error: type[Exception], text: str) -> None:
    with pytest.raises(error, match=text), local(url, Silent()):
        pass


def test_a_name_that_leads_out_of_the_folder_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    memory = fsspec.filesystem("memory")
    monkeypatch.setattr(type(memory), "find", lambda *_, **__: {"/hostile/a/../../x": {"size": 1}})
    with pytest.raises(errors.Invalid), local("memory://hostile", Silent()):
        pass

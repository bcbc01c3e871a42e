"""The command line, the page and the API show the version of pyproject.toml."""

import tomllib

from harness.paths import ROOT
from harness.worlds.http_world import HttpWorld
from polyshare.cli import main

VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]


def test_command_line(capsys):
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"polyshare, version {VERSION}\n", "after a change, run make setup"


def test_page_and_api(tmp_path):
    http = HttpWorld(tmp_path)
    page = http.call("page", "GET", "/", headers={"accept": "text/html"}).body.decode()
    assert f"runs polyshare {VERSION}.</footer>" in page
    assert http.call("query_status", "GET", "/openapi.json").json["info"]["version"] == VERSION

"""The command line, the page and the API show the version of pyproject.toml, and Terraform knows the format."""

import tomllib

import pytest

from polyshare.cli import main
from polyshare.stack.formats import FORMAT
from tests.support.paths import ROOT
from tests.support.worlds.http_world import HttpWorld

VERSION = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]


def test_command_line(capsys):
    assert main(["--version"]) == 0
    assert capsys.readouterr().out == f"polyshare, version {VERSION}\n", "after a change, run make setup"


def test_page_and_api(tmp_path):
    http = HttpWorld(tmp_path)
    page = http.call("page", "GET", "/", headers={"accept": "text/html"}).body.decode()
    assert f"runs polyshare {VERSION}.</footer>" in page
    assert http.call("query_status", "GET", "/openapi.json").json["info"]["version"] == VERSION


@pytest.mark.parametrize("example", ["kubernetes", "aws/workloads"])
def test_the_rollback_guard_is_named_after_the_current_format(example):
    guard = (ROOT / "infra/terraform/examples" / example / "rollback.tf").read_text()
    resource = f"to_roll_back_keep_the_newer_modules_of_format_{FORMAT}_and_read_docs_upgrade_md"
    assert f'"{resource}" {{\n  provider = terraform.format_{FORMAT}\n' in guard

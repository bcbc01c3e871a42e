"""The pages in docs/reference are complete and match the code."""

import dataclasses
import json
import re
from pathlib import Path

import pytest

from harness.paths import ROOT
from harness.worlds.http_world import HttpWorld
from polyshare import Client, verify
from polyshare.core.api import WebhookData
from polyshare.core.telemetry import logs
from polyshare.registry.settings import Settings
from tools import references
from tools.definitions import Definition


@pytest.mark.parametrize("columns", ["40", "200"])
def test_references_are_up_to_date(columns: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("COLUMNS", columns)
    for name, page in references.pages().items():
        assert (references.FOLDER / name).read_text("utf-8") == page, "run make generate"


def test_every_method_of_the_client_is_listed() -> None:
    listed = {one.node.name for _, _, methods in references.topics() for one in methods}
    assert {name for name in dir(Client) if not name.startswith("_")} == {*listed, "close", "profile"}


def test_every_function_and_argument_is_described() -> None:
    for owner in (Client, verify):
        common = {} if owner is verify else references.common_arguments()
        for one in references.functions(owner):
            if one.node.name == "close":  # described with the constructor
                continue
            assert one.text, f"{one.node.name} has no docstring"
            assert not one.arguments.keys() - one.described - common.keys(), f"add them to Args of {one.node.name}"
            assert not one.described.keys() - one.arguments, f"remove them from Args of {one.node.name}"


def test_every_setting_is_described() -> None:
    described = {one.name for one in Definition.of(Settings).fields() if one.comment}
    assert not {one.name for one in dataclasses.fields(Settings)} - described


def test_every_field_of_a_webhook_is_described() -> None:
    assert [one.name for one in Definition.of(WebhookData).fields() if not one.comment] == []


def test_the_logged_fields_of_a_training_are_listed(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    http = HttpWorld(tmp_path)
    caplog.handler.setFormatter(logs.Json())
    with caplog.at_level("INFO", "polyshare"):
        http.world.model(http.world.dataset().id)
        http.world.settle()
        http.call("query_status", "GET", "/acme%2Fnothing")
    logged = {name for line in caplog.text.splitlines() for name in json.loads(line)}
    assert {"problem", "transaction", "attempt"} <= logged <= logs.FIELDS.keys()


def test_every_variable_in_the_code_and_the_docs_is_listed() -> None:
    variable = re.compile(r"\bPOLYSHARE_\w*[A-Z]\b")
    files = [*ROOT.glob("shared/polyshare/**/*.py"), *ROOT.glob("functions/**/*.py"), *ROOT.glob("docs/**/*.md")]
    used = {name for file in files for name in variable.findall(file.read_text("utf-8"))}
    assert not used - set(variable.findall((references.FOLDER / "settings.md").read_text("utf-8")))

"""MLflow's client in this process: the calls of its registry guide, and imports that keep the meaning of references."""

from __future__ import annotations

import os
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest

from harness.machines.machine import Machine
from polyshare import Client
from polyshare.client import Profile
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.recall import FETCH_ANYWAY
from polyshare.errors import Conflict, Invalid

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]


class Tools(Silent):
    """`old` is a registry of MLflow, and `new` is polyshare. A model's only content is a text."""

    def __init__(self, folder: Path, client: Client) -> None:
        import mlflow

        self.mlflow, self.folder, self.client = mlflow, folder, client
        self.old, self.new = mlflow.MlflowClient(), mlflow.MlflowClient(registry_uri="polyshare:")
        self.notes: list[str] = []

    def note(self, text: str) -> None:
        self.notes.append(text)

    def files(self, text: str) -> str:
        folder = self.folder / uuid4().hex
        folder.mkdir()
        (folder / "MLmodel").write_text("flavors: {}\n")
        (folder / "weights").write_text(text)
        (folder / f"only-{text}").touch()
        return str(folder)

    def add(self, registry: Any, name: str, *texts: str, **more: Any) -> None:
        if registry is self.old and all(one.name != name for one in registry.search_registered_models()):
            registry.create_registered_model(name)
        for text in texts:
            registry.create_model_version(name, self.files(text), **more)

    def imported(self, source: str = "", name: str | None = None) -> list[str]:
        from polyshare.client.integrations.mlflow.importing import import_versions

        self.notes.clear()
        found = import_versions(self.client, f"mlflow://{source}", name, progress=self)
        return [f"{one.name}@{one.version}" for one in found]

    def load(self, uri: str, folder: Path | None = None) -> str:
        """The text of a model in polyshare, or the error."""
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("MLFLOW_REGISTRY_URI", "polyshare:")
            try:
                path = self.mlflow.artifacts.download_artifacts(uri, dst_path=str(folder or self.folder / uuid4().hex))
            except self.mlflow.MlflowException as error:
                return str(error.message)
        return Path(path, "weights").read_text()


@pytest.fixture(scope="module")
def shared(stack: Machine, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tools]:
    folder = tmp_path_factory.mktemp("mlflow")
    with pytest.MonkeyPatch.context() as patch, stack.client() as client:
        for name in [name for name in os.environ if name.startswith(("POLYSHARE_", "MLFLOW_"))]:
            patch.delenv(name)
        patch.chdir(folder)
        patch.setenv("POLYSHARE_CONFIG", str(stack.layout.profile))
        patch.setenv("XDG_CACHE_HOME", str(folder / "cache"))
        patch.setenv("XDG_STATE_HOME", str(folder / "state"))
        patch.setenv("MLFLOW_TRACKING_URI", f"sqlite:///{folder}/mlflow.db")
        patch.setenv("MLFLOW_DISABLE_TELEMETRY", "true")
        yield Tools(folder, client)


@pytest.fixture
def tools(shared: Tools) -> Tools:
    for model in shared.old.search_registered_models():
        shared.old.delete_registered_model(model.name)
    return shared


def test_similar_names_stay_apart(tools: Tools) -> None:
    models = {"Risk Model": "a", "risk-model": "b", "RISK model": "c", 'it\'s "x"': "d", "模型": "e"}
    for name, text in models.items():
        tools.add(tools.old, name, text)
        tools.old.set_registered_model_alias(name, "champion", "1")
    assert tools.imported('it\'s "x"') == ["it-s-x@1"]
    with pytest.raises(Invalid, match="would merge 5 models"):
        tools.imported(name="all")
    assert len(tools.imported()) == 4
    assert tools.imported() == []
    assert {name: tools.load(f"models:/{name}@champion") for name in models} == models
    assert [one.name for one in tools.new.search_registered_models("name ILIKE 'risk%model'")] == [
        "RISK model",
        "Risk Model",
        "risk-model",
    ]


def test_a_taken_name_is_refused_and_other_models_are_imported(tools: Tools) -> None:
    tools.add(tools.old, "Late Clash", "first")
    tools.add(tools.old, "replaced", "old")
    assert tools.imported() == ["late-clash@1", "replaced@1"]
    tools.old.delete_registered_model("replaced")
    tools.client.import_model(tools.files("mine"), name="native")
    for name in ("late-clash", "native", "replaced", "untroubled"):
        tools.add(tools.old, name, "second")
    with pytest.raises(Conflict, match="3 of 5 models") as refusal:
        tools.imported()
    assert "polyshare model import mlflow://native --name NAME" in refusal.value.message
    names = "late-clash", "native", "replaced", "untroubled"
    assert [tools.load(f"polyshare:/local/{name}") for name in names] == ["first", "mine", "old", "second"]
    assert tools.imported("native", "native-too") == ["native-too@1"]
    tools.add(tools.old, "native", "third")
    assert tools.imported("native") == ["native-too@2"]


def test_versions_keep_their_numbers(tools: Tools) -> None:
    tools.add(tools.old, "gaps", "1", "2", "3")
    tools.old.delete_model_version("gaps", "2")
    assert tools.imported("gaps/3") == ["gaps@3"]
    deleted = f"local/gaps@2 is revoked (deleted in MLflow before the import): use another version, or {FETCH_ANYWAY}"
    assert [tools.load(f"models:/gaps/{number}") for number in (1, 2, 3)] == ["1", deleted, "3"]
    assert [one.version for one in tools.new.search_model_versions("name='gaps'")] == ["3", "1"]
    erased = tools.client.document("local/gaps@3").id
    tools.client.erase(erased, confirm=erased)
    tools.old.delete_model_version("gaps", "1")
    tools.add(tools.old, "gaps", "4")
    assert tools.imported("gaps") == ["gaps@4"]
    tools.add(tools.new, "gaps", "here")
    tools.add(tools.old, "gaps", "there")
    with pytest.raises(Conflict, match="local/gaps@5 is not version 5"):
        tools.imported("gaps")


def test_an_interrupted_placeholder_is_revoked(tools: Tools) -> None:
    tools.add(tools.old, "resumed", "1", "2")
    tools.old.delete_model_version("resumed", "1")
    fields = {"mlflow_name": "resumed", "mlflow_deleted": True}
    tools.client.import_model(tools.files("placeholder"), name="resumed", metadata=fields)
    assert tools.imported() == ["resumed@2"]
    assert tools.client.status("local/resumed@1").revoked


def test_imports_of_format_2_are_continued(tools: Tools) -> None:
    tools.add(tools.old, "Old Import", "1", "2", "3")
    tools.old.delete_model_version("Old Import", "1")
    origin = f"{tools.mlflow.get_registry_uri()}/#/models/Old%20Import/versions/2"
    tools.client.import_model(tools.files("2"), name="old-import", metadata={"origin": origin})
    tools.old.set_registered_model_alias("Old Import", "best", "2")
    assert tools.imported() == ["old-import@3"]
    assert "version 2 of 'Old Import' is local/old-import@1" in tools.notes
    assert tools.load("models:/Old Import@best") == "2"


def test_aliases_and_stages_keep_their_versions(tools: Tools) -> None:
    tools.add(tools.old, "staged", "1", "2", "3")
    aliases = {"champion": "1", "Champion": "2", "1st": "3", "Best": "1", "production": "3"}
    for alias, version in aliases.items():
        tools.old.set_registered_model_alias("staged", alias, version)
    for version, stage in (("1", "Production"), ("2", "Production"), ("3", "Staging")):
        tools.old.transition_model_version_stage("staged", version, stage)
    tools.imported()
    assert tools.new.get_registered_model("staged").aliases == aliases | {"best": "1", "staging": "3"}
    uris = "/Production", "/staging", "@production", "@Champion"
    assert [tools.load(f"models:/staged{uri}") for uri in uris] == ["2", "3", "3", "2"]
    tools.client.set_alias("local/staged@3", "champion")
    tools.old.set_registered_model_alias("staged", "1st", "2")
    tools.imported()
    assert [tools.load(f"models:/staged@{alias}") for alias in ("champion", "1st")] == ["3", "2"]
    assert any("polyshare alias set local/staged@1 champion" in note for note in tools.notes)


def test_what_is_written_reads_back(tools: Tools) -> None:
    new, name, tags = tools.new, "Written Model", {"checked": "yes", "version": "1.10", "empty": "", "mlflow.x": "y"}
    new.create_registered_model(name, {"task": "churn"}, "Predicts churn")
    assert new.get_registered_model(name).latest_versions == []
    tools.add(new, name, "1", "2", tags=tags, description="Trees")
    new.set_registered_model_alias(name, "Champion", "1")
    model, version = new.get_registered_model(name), new.get_model_version_by_alias(name, "Champion")
    assert (model.tags, model.description, model.aliases) == ({"task": "churn"}, "Predicts churn", {"Champion": "1"})
    assert (version.version, version.aliases, version.description) == ("1", ["Champion"], "Trees")
    assert version.tags.items() >= {**tags, "tag_checked": "yes"}.items()
    assert [one.name for one in new.search_registered_models("tags.task = 'churn'")] == [name]
    new.delete_registered_model_alias(name, "Champion")
    assert new.get_model_version(name, "1").aliases == []
    tools.client.set_visibility("local/written-model@1", Visibility.PRIVATE)
    copy = new.copy_model_version(f"models:/{name}/1", "written-copy")
    assert (copy.tags["checked"], copy.tags["name"], copy.description) == ("yes", "written-copy", "Trees")
    assert tools.client.status("local/written-copy").visibility == "private"
    assert new.transition_model_version_stage(name, "1", "staging").current_stage == "Staging"
    assert [one.version for one in new.get_latest_versions(name, ["None"])] == ["2"]
    for number in "12":
        new.transition_model_version_stage(name, number, "Production", archive_existing_versions=True)
    stages = [(one.version, one.current_stage) for one in new.get_latest_versions(name)]
    assert stages == [("2", "Production"), ("1", "Archived")]
    for advice, call, arguments in (
        ("create_model_version", new.set_model_version_tag, (name, "1", "checked", "no")),
        ("create_registered_model", new.update_registered_model, (name, "Other")),
        ("copy_model_version", new.rename_registered_model, (name, "other")),
        ("polyshare revoke", new.delete_model_version, (name, "1")),
        ("polyshare webhook", new.list_webhooks, ()),
        ("MLflow's own registry", new.register_prompt, ("prompt", "Hello")),
    ):
        with pytest.raises(tools.mlflow.MlflowException, match=advice):
            call(*arguments)


def test_searches_filter_order_and_page(tools: Tools) -> None:
    def versions(text: str, **more: Any) -> list[str]:
        return [f"{one.name}/{one.version}" for one in tools.new.search_model_versions(text, **more)]

    tools.add(tools.new, "sought-a", "1", "2", tags={"fold": "x"})
    tools.add(tools.new, "sought-v1.2", "1", run_id="f" * 32)
    tools.client.add_dataset(tools.files("rows"), name="sought-rows")
    assert versions("name LIKE 'sought%'") == ["sought-v1.2/1", "sought-a/2", "sought-a/1"]
    assert versions("name = 'local.sought-a' AND version_number > 1") == ["local.sought-a/2"]
    assert versions("name LIKE 'sought%' AND name != 'sought-a'") == ["sought-v1.2/1"]
    assert versions("name LIKE 'sought%' AND tag.fold = 'x'", order_by=["version_number"]) == [
        "sought-a/1",
        "sought-a/2",
    ]
    assert versions(f"run_id = '{'f' * 32}'") == versions("name = 'sought-v1.2'") == ["sought-v1.2/1"]
    assert versions("name = 'Nothing here'") == versions("name = 'sought-rows'") == []
    query = {"filter_string": "name LIKE 'sought%'", "max_results": 1, "order_by": ["name DESC"]}
    first = tools.new.search_registered_models(**query)
    last = tools.new.search_registered_models(**query, page_token=first.token)
    assert ([one.name for one in first + last], last.token) == (["sought-v1.2", "sought-a"], None)
    assert last[0].latest_versions[0].version == "2"
    assert tools.load("polyshare:/local/sought-v1.2") == tools.load("models:/local.sought-v1.2/1") == "1"


def test_a_prefix_is_an_organisation_only_if_there_is_one(tools: Tools, stack: Machine, tmp_path: Path) -> None:
    from polyshare.client.integrations.mlflow.plugins.names import locate

    partner = Machine(tmp_path)
    partner.polyshare("join", typed=stack.json("invite", "dotty", "--organisation", "dotted")["link"])
    with Client(Profile.read({"POLYSHARE_CONFIG": str(tmp_path / ".config/polyshare/profile.json")})) as theirs:
        with Client(replace(theirs.profile, organisation="local")) as member:
            assert (locate(member, "dotted.new"), locate(member, "v1.2")) == ("dotted/new", "local/v1.2")
        tools.add(tools.new, "dotted.mine", "mine")
        for name in ("churn", "mine"):
            theirs.import_model(tools.files("theirs"), name=name, visibility=Visibility.PUBLIC)
    assert [tools.load(f"models:/{name}/1") for name in ("dotted.churn", "local.dotted.mine")] == ["theirs", "mine"]
    assert "can mean local/dotted.mine or dotted/mine" in tools.load("models:/dotted.mine/1")


def test_loading_again_downloads_nothing_and_is_never_stale(tools: Tools, tmp_path: Path) -> None:
    def downloads() -> int:
        """The audit log has each request for the URL of a file."""
        return sum(entry.action == "read" for entry in tools.client.audit(asset="local/fresh@1").entries)

    uris = "models:/fresh/latest", "polyshare:/local/fresh", "models:/fresh@latest"
    tools.add(tools.new, "fresh", "fresh1")
    before = downloads()
    assert tools.load(uris[0], tmp_path) == "fresh1"
    first = downloads()
    assert {tools.load(uri) for uri in uris} == {"fresh1"}
    assert before < first == downloads()
    tools.add(tools.new, "fresh", "fresh2")
    assert {tools.load(uri) for uri in uris} | {tools.load(uris[0], tmp_path)} == {"fresh2"}
    assert [path.name for path in tmp_path.glob("only-*")] == ["only-fresh2"]
    one = tools.mlflow.artifacts.download_artifacts("polyshare:/local/fresh@1/only-fresh1", dst_path=str(tmp_path))
    assert (Path(one), (tmp_path / "weights").read_text()) == (tmp_path / "only-fresh1", "fresh2")
    tools.client.revoke("local/fresh@2", "leaks labels")
    assert tools.load("models:/fresh/2").startswith("local/fresh@2 is revoked (leaks labels)")
    assert {tools.load(uri) for uri in uris} == {"fresh1"}

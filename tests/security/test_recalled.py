"""Every command and every method of `Client` against a recall. test_rule.py does the same for the routes.

Classify each new one: as a door if it delivers, runs, promotes or builds on an asset, and otherwise as open or other.
"""

import shlex
import sys

import click
import fsspec
import pytest

from harness.samples.parcels import HEADER, parcels, text
from harness.worlds.scored_models import add_rows
from harness.worlds.served_model import ROWS, late_registry
from harness.worlds.world import BOB, IMAGE
from polyshare import Client
from polyshare.cli import main, table
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets

MODEL, DATASET = "acme/late@1", "acme/parcels@1"
COMMAND_DOORS = {
    "fetch": f"{MODEL} -o copy",
    "run": f"{MODEL} --input rows.csv",
    "alias set": f"{MODEL} staging",
    "model add": f"--input base={MODEL} --image {IMAGE}",
    "model import": f"rows.csv --trained-on {DATASET}",
    "translate": f"{MODEL} --opset 15",
    "evaluate": f"{MODEL} --dataset acme/march",
}
COMMAND_DOORS_WITHOUT_OPTION = {
    "edit": "acme/late@2 --meta note=new",
    "export": f"{MODEL} --as mlmodel",
    "show": f"{MODEL} --kserve",
}
SANDBOXED_DOORS = {"reproduce", "conform"}  # and `model add --trial`: see the last test
FOLLOWERS = {"serve"}  # and `fetch --watch`: see tests/unit/client/serving/test_hints.py
OPEN_COMMANDS = {
    "list": "",
    "show": MODEL,
    "status": MODEL,
    "logs": MODEL,
    "compare": f"{MODEL} acme/late@2",
    "diff": f"{MODEL} acme/late@2",
    "lineage": MODEL,
    "evaluations": MODEL,
    "leaderboard": "acme/march",
    "prove": MODEL,
    "export": f"{MODEL} --as cyclonedx",
    "disclose": f"{MODEL} --field name -o disclosed",
    "alias list": MODEL,
    "grants": MODEL,
    "audit": f"--asset {MODEL}",
    "revoke": f"{MODEL} --dry-run",
    "erase": f"{MODEL} --dry-run",
}
OTHER_COMMANDS = {
    *("verify", "dataset add"),  # they take the user's files, and `verify` reports the recall
    *("cancel", "visibility", "share", "unshare", "prune", "alias remove", "alias require", "alias unrequire"),
    "alias retrain",  # test_rounds.py shows that its trainings use no recalled input
    *("up", "web", "invite", "join", "down", "login", "doctor", "verifier", "audit-ledger", "queue", "usage"),
    *("backup", "restore", "check", "rebuild", "upgrade"),
}
GROUPS_WITHOUT_ASSETS = {"token", "inbox", "webhook", "trust", "env", "service", "witness", "ledger"}

METHOD_DOORS = {
    "fetch": lambda client, **allow: client.fetch(MODEL, "copy", **allow),
    "open": lambda client, **allow: client.open(MODEL, "model.onnx", **allow).close(),
    "set_alias": lambda client, **allow: client.set_alias(MODEL, "staging", **allow),
    "add_model": lambda client, **allow: client.add_model(inputs={"base": MODEL}, image=IMAGE, **allow),
    "import_model": lambda client, **allow: client.import_model("rows.csv", trained_on=(DATASET,), **allow),
    "translate": lambda client, **allow: client.translate(MODEL, opset=15, **allow),
    "evaluate": lambda client, **allow: client.evaluate(MODEL, "acme/march", **allow),
    "load": lambda client, **allow: client.load(MODEL, **allow),
}
METHOD_DOORS_WITHOUT_OPTION = {
    "predict": lambda client: client.predict(MODEL, ROWS),
    "edit": lambda client: client.edit("acme/late@2", metadata={"note": "new"}),
}
OPEN_METHODS = {  # each takes only a reference
    *("status", "document", "checked_document", "files", "lineage", "contract", "aliases", "grants", "impact"),
    *("translation", "certificate", "conformance", "evaluations", "log", "metrics", "reader_messages"),
}
OTHER_METHODS = {
    "trial",  # a door: the last test opens it with `model add --trial`
    *(
        "verify",
        "add_dataset",
        "add_scorer",
        "diff",
        "follow",
        "list",
        "by_content",
        "log_piece",
        "work_files",
        "prove",
        "records",
    ),
    *("evaluation", "leaderboard", "attest", "conform", "audit", "usage", "queue"),
    *("cancel", "revoke", "erase", "prune", "remove_alias", "require", "unrequire", "retrain"),
    "resume_retraining",
    *("set_visibility", "share", "share_to_evaluate", "unshare", "people", "set_role"),
    *("create_token", "tokens", "revoke_token", "inbox_credentials", "invitation", "issuer", "web_link"),
    *("add_webhook", "webhooks", "test_webhook", "remove_webhook"),
    *("deliver", "import_delivery", "trust_origin", "origins"),  # see tests/unit/cli/deliveries/test_recalls.py
    *("chain", "close", "profile", "proofs", "trust_root", "trusted"),
}


def leaves(name, command):
    if not isinstance(command, click.Group):
        return [name]
    return [leaf for inner, one in command.commands.items() for leaf in leaves(f"{name} {inner}", one)]


def test_every_command_is_classified():
    names = table.PLACES.keys() - GROUPS_WITHOUT_ASSETS
    commands = {leaf for name in names for leaf in leaves(name, table.load(name))}
    doors = {*COMMAND_DOORS, *COMMAND_DOORS_WITHOUT_OPTION, *SANDBOXED_DOORS, *FOLLOWERS}
    assert commands == {*doors, *OPEN_COMMANDS, *OTHER_COMMANDS}


def test_every_method_is_classified():
    methods = {name for name in dir(Client) if not name.startswith("_")}
    assert methods == {*METHOD_DOORS, *METHOD_DOORS_WITHOUT_OPTION, *OPEN_METHODS, *OTHER_METHODS}


@pytest.fixture
def late(tmp_path, monkeypatch):
    with late_registry(tmp_path) as registry:
        for name, value in registry.environ.items():
            monkeypatch.setenv(name, value)
        monkeypatch.chdir(tmp_path)
        (tmp_path / "rows.csv").write_text(text(parcels(2), HEADER))
        add_rows(registry.world)
        registry.world.settle()
        yield registry


def recall(late):
    late.govern("revoke", DATASET, {"reason": "poisoned"})


@pytest.mark.parametrize("command", [*COMMAND_DOORS, *COMMAND_DOORS_WITHOUT_OPTION])
def test_a_command_refuses_a_model_of_revoked_data(late, command, capsys, monkeypatch):
    if command == "run":
        monkeypatch.setattr(sys, "platform", "darwin")  # so it needs no sandbox
    words = shlex.split(f"{command} {(COMMAND_DOORS | COMMAND_DOORS_WITHOUT_OPTION)[command]}")
    if command != "edit":  # that would make a newer version
        assert main(words) == 0, capsys.readouterr().err
    recall(late)
    assert main(words) == 1
    assert "--allow-revoked" in capsys.readouterr().err
    if command in COMMAND_DOORS:
        assert main([*words, "--allow-revoked"]) == 0, capsys.readouterr().err


@pytest.mark.parametrize("method", [*METHOD_DOORS, *METHOD_DOORS_WITHOUT_OPTION])
def test_a_method_refuses_a_model_of_revoked_data(late, method):
    recall(late)
    with Client() as client:
        with pytest.raises(Conflict, match=r"revoked.*--allow-revoked"):
            (METHOD_DOORS | METHOD_DOORS_WITHOUT_OPTION)[method](client)
        if method in METHOD_DOORS:
            METHOD_DOORS[method](client, allow_revoked=True)


@pytest.mark.parametrize("revoked", [DATASET, MODEL])
def test_records_stay_readable(late, revoked, capsys):
    late.govern("revoke", revoked, {"reason": "poisoned"})
    for command, arguments in OPEN_COMMANDS.items():
        assert main(shlex.split(f"{command} {arguments}")) == 0, (command, capsys.readouterr().err)
    with Client() as client:
        for method in OPEN_METHODS:
            getattr(client, method)(MODEL)


@pytest.mark.parametrize("revoked", [DATASET, MODEL])
def test_a_refused_fetch_tells_the_folder(late, revoked, capsys, monkeypatch):
    monkeypatch.setattr(sys, "platform", "darwin")  # so it needs no sandbox
    fetch, run = ["fetch", MODEL, "--onnx", "-o", "copy"], ["run", "copy", "--input", "rows.csv"]
    assert (main(fetch), main(run)) == (0, 0)
    late.govern("revoke", revoked, {"reason": "poisoned"})
    late.world.settle()
    capsys.readouterr()
    assert main(fetch) == 1
    assert MODEL in capsys.readouterr().err
    assert main(run) == 1
    assert "revoked" in capsys.readouterr().err.lower()


def test_a_file_system_that_has_read_a_model_learns_of_its_recall(late):
    files = fsspec.filesystem("polyshare", skip_instance_cache=True)
    assert files.cat(f"{MODEL}/number") == b"1"
    recall(late)
    with pytest.raises(Conflict, match="polyshare fetch --allow-revoked"):
        files.cat(f"{MODEL}/number")


@pytest.mark.slow
def test_mlflow_refuses_a_model_of_revoked_data(late):
    from mlflow.artifacts import download_artifacts  # late: it loads slowly
    from mlflow.exceptions import MlflowException

    download_artifacts(f"polyshare:/{MODEL}", dst_path="before")
    recall(late)
    with pytest.raises(MlflowException, match="polyshare fetch --allow-revoked"):
        download_artifacts(f"polyshare:/{MODEL}", dst_path="after")


def test_a_listed_file_is_not_opened_after_a_recall(late):
    with Client() as client:
        document = client.checked_document(MODEL)
        file = next(iter(client.files(document)))
        recall(late)
        with pytest.raises(Conflict, match="revoked source"):
            client.open(document, file)


def test_the_ledger_shows_a_revoked_source_that_the_registry_hides(late):
    world = late.world
    secret = world.dataset({"secret.csv": b"1"}, BOB, visibility="private")
    base = world.imported(caller=BOB, trained_on=[secret.id])
    far = world.model(world.dataset().id, BOB, inputs={"base": base.id}, visibility="organisation")
    world.settle()
    world.govern("revoke", secret.id, {"reason": "poisoned"}, BOB)
    recall(late)
    with world.catalogue.transaction() as connection:
        connection.execute(assets.update().values(revoked=None, revocation_reason=None, revocation_anchored=None))
    with Client() as client:
        for use in (lambda: client.open(MODEL, "number"), lambda: client.fetch(far.id, "far")):
            with pytest.raises(Conflict, match="revoked source"):
                use()


def test_http_clients_can_accept_a_recall(late):
    recall(late)
    path = f"/{late.versions[1].id}"
    assert late.server.call("fetch_asset", "GET", f"{path}/files/number", query={"allow_revoked": "true"}).body == b"1"
    assert late.world.post("fetch_asset", f"{path}/urls", {"paths": ["number"], "allow_revoked": True}).urls


def test_an_alias_never_moves_to_a_version_that_is_itself_revoked(late):
    late.revoke(2)
    with Client() as client, pytest.raises(Conflict, match="is revoked"):
        client.set_alias("acme/late@2", "production", allow_revoked=True)


def test_only_auditors_repeat_try_or_test_a_model_of_revoked_data(stack, tmp_path):
    rows = tmp_path / "audited.csv"  # other tests on this registry could not add revoked files
    rows.write_text(text(parcels(seed=77)))
    stack.polyshare("dataset", "add", str(rows), "--name", "audited-rows")
    training = ["model", "add", "--dataset", "local/audited-rows@1", "--image", "uv:sklearn"]
    stack.polyshare(*training, "--name", "audited", "--follow")
    stack.polyshare("translate", "local/audited", "--wait")
    stack.polyshare("revoke", "local/audited-rows@1", "--reason", "poisoned")
    doors = [[command, "local/audited@1"] for command in sorted(SANDBOXED_DOORS)]
    for words in (*doors, [*training, "--trial", "--no-translate"]):
        assert "add --allow-revoked" in stack.polyshare(*words, expect=1).stderr
        stack.polyshare(*words, "--allow-revoked")
    assert stack.polyshare("logs", "local/audited@1").stdout
    assert "how the data were read" in stack.polyshare("show", "local/audited@1").stdout

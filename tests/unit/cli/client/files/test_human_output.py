"""What show, status, list and compare print for a person."""

import re

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.scored_models import STORED
from polyshare.cli import main
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.translations import REFUTED, REFUTES

HASH = re.compile(r"[0-9a-f]{40}")


@pytest.fixture
def run(server, capsys):
    def printed(*command):
        assert main(command) == 0
        return capsys.readouterr().out

    return printed


def rows(text):
    return [re.split(r"  +", line.strip()) for line in text.splitlines()]


def test_show_leads_with_the_state_and_prints_hashes_on_request(server, alice, run):
    dataset = server.world.dataset(name="digits", metadata={"description": "Handwritten", "licence": "MIT"})
    alice.set_alias(dataset.id, "best")
    shown = run("show", "acme/digits")
    assert rows(shown)[:3] == [
        ["acme/digits@1", "dataset", "registered"],
        ["aliases", "best"],
        ["description", "Handwritten"],
    ]
    assert [shown.count(text) for text in (dataset.id, "Handwritten", "MIT")] == [1, 1, 1]
    assert not HASH.search(shown)
    assert ["contract", dataset.address] in rows(run("show", "acme/digits", "--hashes"))


def test_scores_are_rounded_and_keep_their_baseline_and_rows(server, run):
    scores = {"metric_f1": 2 / 3, "metric_f1_baseline": 1 / 3, "metric_test_rows": 1200, "metric_train_rows": 7}
    server.world.imported(name="net", metadata=scores | {"parameter_rate": 0.00012345})
    server.world.imported(name="net", metadata={"metric_f1": 1 / 7})
    shown = rows(run("show", "acme/net@1"))
    assert ["f1", "0.6667", "0.3333", "1,200 test rows"] in shown
    assert ["train_rows", "7"] in shown, "no score shows this count"
    assert ["parameter", "rate=0.00012345"] in shown
    compared = rows(run("compare", "acme/net@1", "acme/net@2"))
    assert ["metric f1", "0.6667", "0.1429"] in compared
    assert ["parameter rate", "0.00012345", "–"] in compared
    assert [row[-1] for row in rows(run("list", "--sort", "f1"))[1:3]] == ["0.6667", "0.1429"]


def test_a_model_from_the_queue_to_a_revoked_dataset(server, alice, run):
    dataset = server.world.dataset(name="digits")
    model = server.world.model(dataset.id, name="forest")
    assert run("show", model.id).endswith("polyshare status acme/forest@1 --follow\n")
    server.world.settle(sweeps=4)
    followed = run("status", model.id, "--follow")
    stages = {row[1] for row in rows(followed) if re.fullmatch(r"\d\d:\d\d:\d\d", row[0])}
    assert {"waiting in the queue", "recorded on the ledger", "trained", "result recorded on the ledger"} <= stages
    assert not stages & {"uploading", "registered", "started", "anchored", "running", "publishing"}
    assert followed.count(model.id) == 1
    alice.revoke(dataset.id, "wrong labels")
    shown = run("show", model.id)
    assert ["dataset", "acme/digits@1"] in rows(shown)
    assert "made from acme/digits@1, which is REVOKED" in shown
    assert "REVOKED: wrong labels" in run("show", dataset.id)


def test_status_of_a_model_says_why_it_has_no_translation(server, alice, run):
    world = server.world
    unsupported = world.model(world.dataset().id).id
    world.settle(sweeps=1)
    assert "the translation to ONNX failed: unsupported framework" in run("status", unsupported)
    model = world.model(world.dataset().id, parameters={"framework": "sklearn"}).id
    while (translation := alice.status(model).translation) is None:
        assert world.deliver() or world.runner.run_next()
    assert "failed" not in run("status", model)
    alice.cancel(translation)
    world.settle()
    assert f"the translation to ONNX failed: {alice.status(translation).reason}" in run("status", model, "--follow")


def test_status_says_that_examples_have_revoked_a_translation(server, run, capsys):
    world = server.world
    model = world.imported({"model.onnx": (STORED / "model.onnx").read_bytes()}, metadata={"framework": "onnx"}).id
    examples = world.dataset({"examples.csv": b"a,polyshare_answer\n1,2\n"}).id
    world.post("translate", "/", {"model": model})
    ManualJob(world).complete({"model.onnx": b"onnx"}, outcome="translated", metadata={"agreement": "agrees"})
    assert "verdict: agrees" in run("status", model)
    refuting = world.post("translate", "/", {"model": model, "example": examples}).id
    refutes = {REFUTES: str(digest_bytes(b"onnx"))}
    ManualJob(world).complete({}, outcome="failed", reason="other answers", metadata=refutes)
    world.settle()
    assert main(["status", refuting, "--follow"]) == 1
    assert "earlier translation, which is now REVOKED" in capsys.readouterr().out
    shown = run("status", model)
    assert f"the translation to ONNX is REVOKED: {REFUTED}" in shown
    assert "verdict" not in shown


@pytest.mark.parametrize("command", [("run", "--input", "row.csv"), ("conform",), ("fetch", "--onnx")], ids=" ".join)
def test_uses_of_a_failed_translation_give_its_reason(server, capsys, tmp_path, monkeypatch, command):
    world = server.world
    model = world.imported({"model.pkl": b"weights"}, metadata={"framework": "sklearn"}).id
    world.post("translate", "/", {"model": model})
    ManualJob(world).complete({}, outcome="failed", reason="a threshold is missing")
    world.settle()
    monkeypatch.chdir(tmp_path)
    (tmp_path / "row.csv").write_text("a\n1\n")
    assert main([command[0], model, *command[1:]]) != 0
    assert "a threshold is missing" in capsys.readouterr().err

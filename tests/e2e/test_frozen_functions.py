"""The main job on a platform without CPU between requests. No timer runs, so `sweep` can't hide stalled work."""

import json
from pathlib import Path

import psutil
import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT
from harness.servers.faas import freezing
from harness.waiting import wait_until
from polyshare.stack.supervision.timer import post_sweep

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]


@pytest.fixture
def frozen(tmp_path):
    machine = Machine(tmp_path)
    with machine.running():
        settings = json.loads(machine.layout.settings.read_text())
        del settings["background"]
        environ = {f"POLYSHARE_{k.upper()}": v if isinstance(v, str) else json.dumps(v) for k, v in settings.items()}
        port = machine.state["ports"]["functions"]
        with machine.without("functions"), freezing(port, machine.environ | environ, tmp_path) as instances:
            yield machine, instances


def test_a_model_is_registered_trained_translated_and_verified(frozen):
    machine, instances = frozen
    header, *rows = (ROOT / "examples/digits/train/digits.csv").read_text().splitlines(keepends=True)
    (machine.home / "digits").mkdir()
    for number in range(120):  # enough for packs
        (machine.home / f"digits/{number}.csv").write_text("".join([header, *rows[number::120]]))
    with machine.client() as client:
        dataset = client.add_dataset(machine.home / "digits", name="digits")
        wait_until(lambda: client.status(dataset.id).anchored, 60, "the dataset is not on the ledger")
        model = client.add_model(dataset=dataset.id, image="uv:sklearn", name="forest")
        assert [*client.follow(model.id)][-1].state == "trained"
        wait_until(lambda: client.status(model.id).translation, 60, "the translation did not start")
        translation = client.status(model.id).translation
        assert [*client.follow(translation)][-1].state == "translated"
        client.fetch(translation, machine.home / "onnx")
        assert client.verify(machine.home / "onnx").verdict == "verified"
    (worker,) = psutil.Process(instances["register_dataset"].process.pid).children()
    assert worker.status() == psutil.STATUS_STOPPED
    assert not instances["sweep"].lines()
    assert dataset.id in {line.get("asset") for line in instances["register_dataset"].lines()}


@pytest.mark.exhaustive
def test_one_sweep_starts_a_retraining_and_the_events_finish_it(frozen):
    machine, _ = frozen
    settings = json.loads(machine.layout.settings.read_text())
    penguins = ROOT / "examples/penguins"
    with machine.client() as client:
        for name, file in (("survey", "2007-2008.csv"), ("holdout", "2009.csv")):
            client.add_dataset(penguins / file, name=name)
        options = {"image": "uv:sklearn", "name": "penguin", "parameters": {"target": "species"}}
        list(client.follow(client.add_model(dataset="local/survey", **options).id))
        client.require("local/penguin@production", "local/holdout", where=["accuracy>0.9"])
        client.retrain("local/penguin@production", "local/survey")
        client.add_dataset(penguins / "2007-2008.csv", name="survey", metadata={"night": 2})
        assert post_sweep(settings["functions_url"], Path(settings["event_token_file"]).read_text().strip())
        wait_until(lambda: client.aliases("local/penguin").rules[0].rounds[0].outcome != "running", 300)
        assert client.status("local/penguin@production").version == 2

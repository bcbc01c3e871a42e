"""The main job on a platform without CPU between requests. No timer runs, so `sweep` can't hide stalled work."""

import json

import psutil
import pytest

from harness.machines.machine import Machine, wait_until
from harness.paths import ROOT
from harness.servers.faas import freezing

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

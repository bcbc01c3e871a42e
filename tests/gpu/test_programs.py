"""Each program gets its own answers, with no option."""

import json
import subprocess
import sys
import urllib.request
from contextlib import suppress

import numpy as np
import pytest

from harness.machines.machine import choose_port, polyshare_command
from harness.waiting import wait_until
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.local.gpu_check import try_chain
from polyshare.runner.sandbox.gpus import gpus, models
from tests.gpu.user import ENVIRONMENTS, GPUS, IN_SANDBOX, KIT, LONG, ON_PROVIDER, PROVIDER, RUNTIME, venv_of

pytestmark = [pytest.mark.slow, pytest.mark.timeout(LONG)]
needs_index = pytest.mark.skipif(bool(KIT), reason="the kit has only the packages of PyTorch's environments")

FLOAT32, HALF = 1e-3, 0.05  # tolerances, as shares of the largest score
TF32 = 1e-2 if GPUS else FLOAT32  # cuDNN uses it by default
VARIANTS = {
    "plain": TF32,
    "bfloat16": HALF,
    "autocast-in-forward": HALF,
    "half": HALF,
    "grad-scaler": HALF,
    "data-parallel": TF32,
    "distributed": TF32,
    "channels-last": TF32,
    "tf32": TF32,
    "script": TF32,
    "workers": TF32,
    "compile": TF32,
    "compile-without-compiler": TF32,
}
IMAGE = "parts/test/crack/0000.jpg"  # the first


def check(scores, own, tolerance):
    assert own["device"] == PROVIDER
    expected = np.array(own["scores"])[: len(scores)]
    np.testing.assert_allclose(scores, expected, rtol=0, atol=tolerance * np.abs(expected).max())


@pytest.mark.exhaustive
def test_the_steps_of_doctor(report):
    findings = try_chain(gpus()[:1], Target(PROVIDERS[PROVIDER], gpu=bool(GPUS)), ENVIRONMENTS, print)
    assert all(finding.well for finding in findings), findings
    assert findings[-1].what == f"prediction with {PROVIDER}"
    for line in (", driver ".join(models() or ["no GPU"]), *(f"{one.what}: {one.found}" for one in findings)):
        report(line)


@pytest.mark.in_ci("compile-without-compiler")
@pytest.mark.parametrize("name", VARIANTS)
def test_variant(user, name):
    own = user.variant(name)
    check(user.scores(name), own, VARIANTS[name])
    if name == "compile-without-compiler":
        assert "runs the model uncompiled" in user.polyshare("logs", f"local/{name}")


@needs_index
@pytest.mark.exhaustive
def test_lightning_with_bf16_mixed(user, tmp_path):
    (tmp_path / "requirements.txt").write_text("lightning\n")
    own = user.variant("lightning", "--requirements", tmp_path / "requirements.txt")
    check(user.scores("lightning"), own, HALF)


@needs_index
@pytest.mark.exhaustive
def test_the_trainer_of_transformers_with_bf16(user, tmp_path):
    (tmp_path / "requirements.txt").write_text("transformers\naccelerate\n")
    own = user.train("trainer", "--program", "with_trainer.py", "--requirements", tmp_path / "requirements.txt")
    check(user.scores("trainer"), own, HALF)


@needs_index
@pytest.mark.exhaustive
def test_keras_with_mixed_float16(user):
    own = user.train("keras", "--program", "with_keras.py", image="uv:tensorflow-gpu" if GPUS else "uv:tensorflow")
    check(user.scores("keras"), own, HALF)


@pytest.mark.exhaustive
def test_a_training_is_repeated(user):
    """Without deterministic algorithms, a GPU can give other bytes. `reproduce` must then not call that a fault."""
    user.variant("plain")
    done = user.machine.polyshare("reproduce", "local/plain", expect=None, timeout=LONG)
    assert done.returncode in ((0, 2) if GPUS else (0,)), done.stdout + done.stderr


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["plain", "bfloat16"])
def test_conform(user, name):
    user.variant(name)
    assert "MATCH" in user.polyshare("conform", f"local/{name}", *IN_SANDBOX)


@pytest.fixture
def with_runtime(user):
    """The variables of a client that has the provider's build of ONNX Runtime."""
    (packages,) = venv_of(RUNTIME).glob("lib/python*/site-packages")
    return user.machine.environ | {"PYTHONPATH": str(packages)}


@pytest.mark.exhaustive
def test_load(user, with_runtime):
    own = user.variant("plain")
    program = f"""
import json, polyshare
model = polyshare.load("local/plain", provider={PROVIDER!r}, allow_cpu=True)
print(json.dumps(model.predict({IMAGE!r}).outputs["output"].tolist()))
"""
    printed = subprocess.check_output([sys.executable, "-c", program], env=with_runtime, cwd=user.machine.home)
    check(json.loads(printed), own, TF32)


@pytest.mark.exhaustive
def test_serve(user, with_runtime):
    own = user.variant("plain")
    port = choose_port(17_000)
    image = (user.machine.home / IMAGE).read_bytes()
    request = urllib.request.Request(f"http://127.0.0.1:{port}/predict", image, {"Content-Type": "image/jpeg"})

    def answer():
        with suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request) as reply:
            return json.load(reply)

    command = [polyshare_command(), "serve", "local/plain", "--port", str(port), *ON_PROVIDER]
    with subprocess.Popen(command, env=with_runtime, cwd=user.machine.home) as server:
        try:
            wait_until(answer, 120)
            (row,) = answer()["predictions"]
        finally:
            server.terminate()
    check([list(row["output"].values())], own, TF32)

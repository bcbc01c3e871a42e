"""Reports how polyshare compares with bare scripts in the same run. No time can fail a test."""

import subprocess
import time
from statistics import median

import numpy as np
import pytest

from tests.gpu.user import GPUS, LONG, PROGRAMS, PROVIDER, RUNTIME, printed, venv_of, write_parts

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(LONG)]

ROUNDS = 3


def test_images_a_second_in_a_job(user, report, tmp_path):
    folders = {"SM_CHANNEL_TRAIN": str(user.machine.home / "parts/train"), "SM_MODEL_DIR": str(tmp_path)}
    variables = user.machine.environ | folders | {"SM_NUM_GPUS": str(GPUS)}
    command = [venv_of("uv:torch") / "bin/python", PROGRAMS / "rates.py"]
    bare, in_job = [], []
    for number in range(ROUNDS):
        bare.append(printed(subprocess.check_output(command, env=variables, text=True)))
        in_job.append(user.train(f"rates-{number}", "--program", "rates.py", "--no-translate"))
    assert in_job[0].keys() == bare[0].keys() == {"tensors", "JPEG files"}
    for source in bare[0]:
        ours, theirs = (median(rates[source] for rates in rounds) for rounds in (in_job, bare))
        rates = f"{ours:.1f} images a second in a job, {theirs:.1f} bare"
        report(f"ResNet-50 on {PROVIDER}, from {source}: {rates}; ratio {ours / theirs:.2f} (goal: at least 0.97)")


@pytest.mark.parametrize("count", [10, 2000])
def test_time_of_run(user, report, tmp_path, count):
    user.variant("plain")
    images, folder = tmp_path / "images", tmp_path / "translation"
    write_parts(images, count)
    user.polyshare("fetch", "local/plain", "--onnx", "-o", folder)
    command = [venv_of(RUNTIME) / "bin/python", PROGRAMS / "predict.py", folder / "model.onnx", images]
    ours, theirs = [], []
    for _ in range(ROUNDS):
        started = time.perf_counter()
        subprocess.run([*command, tmp_path / "bare.npy", PROVIDER], env=user.machine.environ, check=True)
        theirs.append(time.perf_counter() - started)
        started = time.perf_counter()
        scores = user.scores("plain", images)
        ours.append(time.perf_counter() - started)
    np.testing.assert_allclose(scores, np.load(tmp_path / "bare.npy"), atol=1e-3)
    times = f"{median(ours):.2f} s, {median(theirs):.2f} s bare"
    ratio = median(ours) / median(theirs)
    report(f"run on {PROVIDER}, {len(scores):,} images: {times}; ratio {ratio:.2f} (goal: at most 1.1)")

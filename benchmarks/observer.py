"""The cost of observing a training of about one minute, with the check after it.

A machine's speed drifts by more than this cost. So both trainings run at the same time on one core, and their CPU
times are compared.

The tiny network is the worst case: its steps are very short, and a hook runs at each call of a module.
"""

import os
import shutil
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from benchmarks.measure import row
from harness.paths import CACHE, ROOT
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.runner.jobs import contract
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.limits import Limits

SECONDS = 60
TABLE = "/opt/ml/input/data/train/digits.csv"
BOOSTING = """
import sys, joblib, pandas
from sklearn.ensemble import GradientBoostingRegressor
from sklearn.preprocessing import StandardScaler
table, scaler = pandas.read_csv(sys.argv[1]), StandardScaler()
model = GradientBoostingRegressor(n_estimators=int(sys.argv[3]), max_depth=8, learning_rate=1e-4, random_state=0)
joblib.dump(model.fit(scaler.fit_transform(table.iloc[:, :64]), table.iloc[:, 64]), "model.joblib")
joblib.dump(scaler, "scaler.joblib")
"""
PROGRAMS = {
    "a tiny PyTorch network": ("uv:torch", (ROOT / "examples/pytorch/train.py").read_text()),
    "scikit-learn with a scaler": ("uv:sklearn", BOOSTING),
}
TRIAL_EPOCHS = 200


def run():
    cores = sorted(os.sched_getaffinity(0))
    with ThreadPoolExecutor() as pool:
        return list(pool.map(_compare, PROGRAMS, (cores[0], cores[-1])))


def _compare(name, core):
    start, trial = (_cpu_seconds(name, core, epochs, observe=False) for epochs in (1, TRIAL_EPOCHS))
    epochs = round(TRIAL_EPOCHS * (SECONDS - start) / (trial - start))
    with ThreadPoolExecutor() as pool:
        observed, plain = pool.map(lambda observe: _cpu_seconds(name, core, epochs, observe=observe), (True, False))
    return row(f"CPU seconds of an observed training: {name} (peer: --no-observe)", observed, plain)


def _cpu_seconds(name, core, epochs, *, observe):
    image, program = PROGRAMS[name]
    prepared = environment.prepare_environment(environment.resolve_environment(image), CACHE)
    with tempfile.TemporaryDirectory() as folder:
        job = contract.JobFolders(Path(folder, "job"))
        job.make()
        job.code.mkdir()
        (job.code / "train.py").write_text(program)
        shutil.copytree(ROOT / "examples/digits/train", job.channel("train"))
        invocation = contract.Invocation({}, None, CONTRACT_REVISION, [TABLE, "--epochs", str(epochs)], observe)
        training = contract.training(prepared, job, invocation, ["train"], Limits(), job.work / "log")
        finished = choose_sandbox(image).run(replace(training, cores=(core,)))
        assert finished.status == "done", finished.reason
        assert not observe or '"takes": "raw"' in (job.model / "polyshare-observed/models.json").read_text()
    return finished.cpu_seconds

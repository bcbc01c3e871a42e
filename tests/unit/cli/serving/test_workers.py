"""A loaded model works in other processes, which use only the verified files."""

import gc
import multiprocessing
import pickle
import shutil
import subprocess
import sys
from concurrent.futures import ProcessPoolExecutor

import pytest

import polyshare
from harness.worlds.served_model import FILES, LABELS, REF, ROWS
from polyshare.cli import main

FORKS = f"""
import os, pickle, sys, polyshare
model = polyshare.load({REF!r}, threads=4)
if os.fork() == 0:
    print(*model.predict({ROWS!r}).outputs["label"])
    sys.exit()
assert os.wait()[1] == 0
print(*pickle.loads(pickle.dumps(model)).predict({ROWS!r}).outputs["label"])
"""


@pytest.fixture
def folder(late):
    assert main(["fetch", REF, "--onnx", "-o", str(late.home / "fetched")]) == 0
    return late.home / "fetched"


@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded")
@pytest.mark.parametrize("method", ["fork", "spawn"])
def test_workers_answer_and_refuse_after_the_parent_dropped_the_model(late, method):
    predict = pickle.loads(pickle.dumps(polyshare.load(REF).predict))
    gc.collect()
    with ProcessPoolExecutor(1, multiprocessing.get_context(method)) as pool:
        assert [answers.records()[0]["label"] for answers in pool.map(predict, ROWS)] == LABELS
        with pytest.raises(polyshare.Invalid, match="column 'weight'"):
            pool.submit(predict, ROWS[0] | {"weight": "heavy"}).result()


def test_tasks_carry_no_weights_and_share_one_open_model(folder):
    task = pickle.dumps(polyshare.load(folder))
    assert FILES["model.onnx"][:100] not in task
    assert pickle.loads(task).predictor is pickle.loads(task).predictor


def test_fork_ends_cleanly_and_leaves_the_download_to_its_parent(late, tmp_path, monkeypatch):
    (tmp_path / "temporary").mkdir()
    monkeypatch.setenv("TMPDIR", str(tmp_path / "temporary"))
    done = subprocess.run([sys.executable, "-c", FORKS], capture_output=True, text=True, timeout=120)
    assert (done.returncode, done.stdout.split()) == (0, LABELS * 2), done.stderr
    assert not list((tmp_path / "temporary").glob("polyshare-*"))


def test_worker_refuses_files_that_changed_after_the_load(late, folder):
    task = pickle.dumps(polyshare.load(folder))

    def assert_refused(error, message):
        model = pickle.loads(task)
        with pytest.raises(error, match=message):
            model.predict(ROWS)

    with (folder / "model.onnx").open("ab") as file:
        file.write(b"\0")
    assert_refused(polyshare.Mismatch, "has changed since acme/late@1 was verified")
    shutil.rmtree(folder)
    assert_refused(polyshare.NotFound, "call polyshare.load again")
    assert main(["fetch", "acme/late@2", "-o", str(folder)]) == 0  # its files match its own document
    assert_refused(polyshare.Mismatch, "has changed")

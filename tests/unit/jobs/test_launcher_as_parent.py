"""Since revision 3 of the contract, the launcher waits for the program, and then completes the model."""

import os
import shutil
import subprocess
import sys
import sysconfig
import zipfile

import pytest

from polyshare.domain.job_request import CONTRACT_REVISION
from polyshare.jobs import contract
from polyshare.jobs.launcher.arguments import WARNING
from polyshare.jobs.launcher.plan import WORK_LIST, Plan
from polyshare.sandbox.supervision.processes import sigterm_handlers, terminate
from tests.support.samples.parcels import write

SAVE = """import os, pathlib, shutil
def save(path, data=b'1'):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_bytes(data)
"""
LAUNCH = "import runpy, sys; sys.path.append('launcher/library'); runpy.run_module('launcher', run_name='__main__')"
FOREST = b"\x80\x04\x8c\x18sklearn.ensemble._forest"


def start(root, program, *, observer=None, seconds=60, revision=CONTRACT_REVISION):
    write(root, {"code/train.py": SAVE + program, "code/pretrained_model.pt": "0"})
    write(root / "programs/polyshare/toolkit/observer", observer or {})
    (root / "model").mkdir()
    library = str(root / "programs/polyshare") if observer else None
    Plan("train.py", [], library, seconds, 200 * 1024**2, revision).write(root / "plan")
    folders = {"SM_MODULE_DIR": root / "code", "SM_MODEL_DIR": root / "model", "SM_INPUT_DIR": root}
    variables = {"HOME": root, "SM_OUTPUT_DIR": root, "SM_HPS": "{}", **folders}
    contract.JobFolders(root).make()
    python = os.path.realpath(sys.executable)  # outside the virtual environment, which has the real polyshare
    command = [python, "-c", LAUNCH, "plan", root / "plan"]
    return subprocess.Popen(command, env=variables, cwd=root, stdout=subprocess.PIPE, text=True)


def model_of(root, program, code=0, **options):
    process = start(root, program, **options)
    process.communicate(timeout=30)
    assert process.returncode == code
    return {str(path.relative_to(root / "model")) for path in (root / "model").rglob("*") if path.is_file()}


@pytest.mark.parametrize(("ending", "code"), [("exit(3)", 3), ("os.kill(os.getpid(), 15)", 143)])
def test_failure_keeps_its_exit_code_and_makes_no_model(tmp_path, ending, code):
    assert model_of(tmp_path, f"save('model.pt'); {ending}", code) == set()


@pytest.mark.parametrize("receivers", [sigterm_handlers, lambda first: [first]], ids=["bubblewrap", "cluster"])
def test_program_gets_sigterm_once(tmp_path, receivers):
    program = "import signal, time; seen = []; signal.signal(15, lambda *_: seen.append(1)); print(flush=True)\n"
    with start(
        tmp_path, program + "while not seen: time.sleep(0.01)\ntime.sleep(0.2); exit(40 + len(seen))"
    ) as process:
        process.stdout.readline()
        terminate(receivers(process.pid))
        assert process.wait(30) == 41


def test_revision_3_still_chooses_by_names(tmp_path):
    write(tmp_path, {"data/train/weights.txt": "71 kg"})
    with zipfile.ZipFile(tmp_path / "data/train/all.zip", "w") as archive:
        archive.writestr("all/states.json", "[]")
    mlflow = "mlruns/0/ab/artifacts/m"
    kept = {
        "out/best_model.pt",
        "out/classes.json",
        "lightning_logs/0/e=1.ckpt",
        f"{mlflow}/MLmodel",
        f"{mlflow}/data/a",
    }
    others = ["clean.csv", "X_train.npy", "cache/a.joblib", "patients.json", "train.log", "model_predictions.npy"]
    others += [f"{mlflow}/input_example.json", "mlruns/0/ab/params/model", "__pycache__/model.pyc"]
    program = f"""
for path in {[*kept, *others]}: save(path)
save('data/rf.pkl', {FOREST}); save('model_frame.pkl', b'\\x80\\x04pandas.core.frame')
shutil.copy('../data/train/weights.txt', '.'); shutil.unpack_archive('../data/train/all.zip')
os.symlink('../data', 'linked'); os.utime('data/rf.pkl', (2**32, 2**32))
"""
    assert model_of(tmp_path, program, revision=3) == {*kept, "data/rf.pkl"}
    assert (tmp_path / "model/data/rf.pkl").stat().st_mtime == 2**32


def test_rest_is_listed_without_the_source_and_copies_of_inputs(tmp_path):
    write(tmp_path, {"data/train/weights.txt": "71 kg"})
    program = f"save('rf.pkl', {FOREST}); save('by/ada.csv'); shutil.copy('../data/train/weights.txt', 'copy')"
    log, _ = start(tmp_path, program).communicate(timeout=30)
    assert (tmp_path / WORK_LIST).read_text() == '["by/ada.csv"]'
    assert "ada" not in log + (tmp_path / WARNING).read_text()


@pytest.mark.parametrize(
    ("saved", "model"),
    [
        (["../model/metrics.json", "net.pt"], {"metrics.json", "net.pt"}),
        (["../model/final", "checkpoint.pt"], {"final"}),
        (["kiln.dat", "rows.csv"], {"kiln.dat"}),
        (["metrics.json", "rows.csv"], set()),
    ],
)
def test_working_folder_counts_only_without_another_model(tmp_path, saved, model):
    assert model_of(tmp_path, f"for path in {saved}: save(path)") == model


def test_observer_starts_in_the_program_and_sees_the_kept_model(tmp_path):
    observer = {
        "__init__.py": "def start(folder): print('started', file=open(folder + '/seen', 'a')); raise SystemExit(9)",
        "__main__.py": "import shutil, sys; open('../model/net.pt'); shutil.copy(sys.argv[1] + '/seen', '../model')",
    }
    assert model_of(tmp_path, "save('net.pt')", observer=observer) == {"net.pt", "seen"}
    assert (tmp_path / "model/seen").read_text() == "started\n"


@pytest.mark.parametrize(
    ("fault", "seconds", "warning"),
    [("exit(4)", 60, "exit code 4"), ("pass", 5, "out of time"), ("data = b'x' * 2**28", 60, "out of memory")],
)
def test_observer_cannot_fail_the_training(tmp_path, fault, seconds, warning):
    observer = {"__main__.py": f"{fault}; import time; time.sleep(60)"}
    assert model_of(tmp_path, "save('net.pt')", observer=observer, seconds=seconds) == {"net.pt"}
    assert warning in (tmp_path / WARNING).read_text()


DRAWS = """import multiprocessing, random, subprocess, sys
def draw(): print(random.random(), flush=True)
if __name__ == '__main__':
    draw()
    for method in ('fork', 'fork', 'spawn', 'spawn'):
        child = multiprocessing.get_context(method).Process(target=draw); child.start(); child.join()
    for _ in range(2): subprocess.run([sys.executable, '-c', 'import random; print(random.random())'])
"""


def test_each_process_draws_its_own_numbers_and_repeats_them(tmp_path):
    def numbers():
        shutil.rmtree(tmp_path)
        return start(tmp_path, DRAWS).communicate(timeout=60)[0].split()

    first = numbers()
    assert len(set(first)) == 7
    assert numbers() == first


@pytest.mark.parametrize(("revision", "different"), [(3, 1), (4, 2)])
def test_children_that_load_numpy_draw_their_own_numbers(tmp_path, revision, different):
    program = f"""import multiprocessing, sys
sys.path.append({sysconfig.get_path("purelib")!r})
def draw(): import numpy; print(numpy.random.rand(), flush=True)
for _ in range(2): child = multiprocessing.get_context('fork').Process(target=draw); child.start(); child.join()
"""
    assert len(set(start(tmp_path, program, revision=revision).communicate(timeout=60)[0].split())) == different


def test_closed_pipe_ends_a_shells_loop():
    loop = "while :; do echo y; done 2>&- | head -1"
    code = f"from polyshare.jobs.launcher import child; child.run(['/bin/sh', '-c', {loop!r}])"
    assert subprocess.check_output(["timeout", "-s", "KILL", "30", sys.executable, "-c", code]) == b"y\n"


def test_files_are_listed_in_one_order_on_any_disk(tmp_path):
    program = """import glob, pickle
for name in 'abcdef': save('files/' + name)
listings = os.listdir('files'), glob.glob('*', root_dir='files'), next(os.walk('files'))[2]
print(*map(''.join, listings), ''.join(path.name for path in pathlib.Path('files').iterdir()))
shutil.rmtree('files'); pickle.dumps(os.listdir)
"""
    process = start(tmp_path, program)
    assert process.communicate(timeout=30)[0].split() == ["dfcbea"] * 4
    assert process.returncode == 0


def test_threshold_is_kept_but_no_list_that_is_named_after_it(tmp_path):
    program = "save('model.cbm', b'CBM1'); save('threshold.txt', b'0.2'); save('above_threshold.txt', b'Ada')"
    assert model_of(tmp_path, program) == {"model.cbm", "threshold.txt"}

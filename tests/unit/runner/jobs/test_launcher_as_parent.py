"""Since revision 3 of the contract, the launcher waits for the program, and then completes the model."""

import hashlib
import json
import os
import pickle
import shutil
import subprocess
import sys
import sysconfig

import pytest

from harness.samples.parcels import write
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.runner.jobs import contract
from polyshare.runner.jobs.launcher.arguments import WARNING
from polyshare.runner.jobs.launcher.plan import TAKEN, UNRECOGNISED, WORK_LIST, LaunchPlan, RegisteredResult
from polyshare.runner.sandbox.supervision.processes import sigterm_handlers, terminate
from polyshare.runner.translation import model_search

SAVE = """import os, pathlib, shutil
def save(path, data=b'1'):
    pathlib.Path(path).parent.mkdir(parents=True, exist_ok=True)
    pathlib.Path(path).write_bytes(data)
"""
LAUNCH = "import runpy, sys; sys.path.append('launcher/library'); runpy.run_module('launcher', run_name='__main__')"
FOREST = b"\x80\x02csklearn.ensemble._forest\nRandomForestClassifier\n)\x81."
SCALER = b"\x80\x02csklearn.preprocessing._data\nStandardScaler\n)\x81."
PIPELINE = b"\x80\x02csklearn.pipeline\nPipeline\n)\x81."
BOOSTER = b"CBM1"


def start(root, program, *, observer=None, seconds=60, revision=CONTRACT_REVISION, registered=None):
    write(root, {"code/train.py": SAVE + program, "code/pretrained_model.pt": "0"})
    write(root / "programs/polyshare/toolkit/observer", observer or {})
    (root / "model").mkdir()
    library = str(root / "programs/polyshare") if observer else None
    LaunchPlan("train.py", [], library, seconds, 200 * 1024**2, revision, registered=registered).write(root / "plan")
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


def saving(files):
    return f"for path, data in {files}.items(): save(path, data)"


def test_only_the_log_names_the_rest_without_the_source_and_copies_of_inputs(tmp_path):
    write(tmp_path, {"data/train/weights.txt": "71 kg"})
    program = f"save('rf.pkl', {FOREST}); save('by/ada.csv'); shutil.copy('../data/train/weights.txt', 'copy')"
    log, _ = start(tmp_path, program).communicate(timeout=30)
    assert (tmp_path / WORK_LIST).read_text() == '["by/ada.csv"]'
    assert log.endswith("save it in $SM_MODEL_DIR): by/ada.csv\n")
    assert not (tmp_path / WARNING).exists()
    assert (tmp_path / UNRECOGNISED).read_text() == "[]"


@pytest.mark.parametrize(
    ("in_model_folder", "takes_model"),
    [
        ({"metrics.json": b"{}", "loss.png": b"\x89PNG\0"}, True),
        ({"scaler.pkl": SCALER, "classes.pkl": pickle.dumps(["a", "b"])}, True),
        ({"final": BOOSTER}, False),
        ({"own.msgpack": b"\x81\0"}, False),
    ],
)
def test_working_folder_counts_only_without_another_model(tmp_path, in_model_folder, takes_model):
    files = {f"../model/{path}": data for path, data in in_model_folder.items()} | {"rf": FOREST, "rows.csv": b"1"}
    assert model_of(tmp_path, saving(files)) == {*in_model_folder, *(["rf"] if takes_model else [])}


def test_own_format_in_the_model_folder_gets_no_other_files(tmp_path):
    files = {"../model/rules.json": b"[]", "weights.dat": b"1", "scaler.pkl": SCALER}
    assert model_of(tmp_path, saving(files)) == {"rules.json"}


def test_all_new_files_form_the_model_if_none_is_a_known_one(tmp_path):
    write(tmp_path, {"data/train/rows.csv": "71 kg"})
    files = {"kiln.dat": b"1", "ada.csv": b"2", "scaler": SCALER, "copy": b"71 kg", "polyshare-examples.csv": b"3"}
    assert model_of(tmp_path, saving(files)) == {"kiln.dat", "ada.csv", "scaler"}
    assert json.loads((tmp_path / UNRECOGNISED).read_text()) == ["ada.csv", "kiln.dat"]
    assert "no file of the working folder is a known model" in (tmp_path / WARNING).read_text()
    assert "ada" not in (tmp_path / WARNING).read_text()


@pytest.mark.parametrize("folder", [".", "../model"])
def test_description_names_files_in_any_json(tmp_path, folder):
    description = {"model": "modèle.pkl", "steps": [{"file": "./a/step"}], "arguments": {"file": "rows.csv"}}
    files = dict.fromkeys(["modèle.pkl", "a/step", "rows.csv"], b"1")
    files[f"{folder}/signature.json"] = json.dumps(description).encode()
    assert model_of(tmp_path, saving(files)) == {"signature.json", "modèle.pkl", "a/step"}


def test_own_settings_beside_a_tokenizer_are_no_part_of_it(tmp_path):
    parts = {"net": BOOSTER, "tokenizer_config.json": b'{"tokenizer_class": "Bert"}', "vocab.txt": b"a"}
    assert model_of(tmp_path, saving(parts | {"config.json": b'{"worst": "Ada"}'})) == set(parts)


@pytest.mark.parametrize(("other", "model"), [({}, "base"), ({"tuned": BOOSTER}, "tuned")])
def test_model_with_an_old_time_is_taken_only_as_the_one_model(tmp_path, other, model):
    assert model_of(tmp_path, saving({"base": BOOSTER, **other}) + "\nos.utime('base', (1, 1))") == {model}


def describing(origins):
    """An observer that finds these models, and notes the files that it sees."""
    models = [{"signature": {"model": path}, "origin": origin} for path, origin in origins.items()]
    program = f"""import json, os
seen = sorted(os.listdir('../model')); os.mkdir('../model/polyshare-observed')
json.dump(dict(models={models}, seen=seen), open('../model/polyshare-observed/models.json', 'w'))"""
    return {"__main__.py": program}


@pytest.mark.parametrize(
    ("data", "spare"), [(FOREST, ["step1"]), (BOOSTER, []), (PIPELINE, [])], ids=["estimator", "boosters", "pipelines"]
)
def test_only_saves_of_one_network_are_spare_and_no_warning_names_them(tmp_path, data, spare):
    """Boosters have one origin if they were trained on one DMatrix, and pipelines if they share a scaler."""
    saves = {"step2": 0, "step1": 0}
    model = model_of(tmp_path, saving(dict.fromkeys(saves, data)), observer=describing(saves))
    assert model == {*saves, "polyshare-observed/models.json"} - set(spare)
    assert json.loads((tmp_path / TAKEN).read_text()) == spare
    assert not spare or "step1" not in (tmp_path / WARNING).read_text()


def digests(files):
    return {path: f"sha256:{hashlib.sha256(data).hexdigest()}" for path, data in files.items()}


def test_repetition_takes_the_registered_files_and_shows_the_observer_the_spare_ones(tmp_path):
    model = {"net.pt": b"1", "metrics.json": b"other", "run-2026-12-30/a.txt": b"2", "x7qk": BOOSTER, "gone": b"3"}
    registered = RegisteredResult(model=digests(model), spare=digests({"epoch1.pt": b"4"}))
    written = {"net.pt": b"1", "metrics.json": b"5", "run-2027-01-05/a.txt": b"2", "b3zm": BOOSTER, "epoch1.pt": b"4"}
    others = {"rf.pkl": FOREST, "threshold.txt": b"0.2", "../model/more": b"6"}
    found = model_of(tmp_path, saving(written | others), observer=describing({}), registered=registered)
    assert found == {*written, "more", "polyshare-observed/models.json"} - {"epoch1.pt"}
    assert "epoch1.pt" in json.loads((tmp_path / "model/polyshare-observed/models.json").read_text())["seen"]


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
    code = f"from polyshare.runner.jobs.launcher import child; child.run(['/bin/sh', '-c', {loop!r}])"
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


@pytest.mark.parametrize(
    ("path", "data", "thresholds"),
    [
        ("threshold.txt", b"0.2", [("a work file", None)]),
        ("config.json", b'{"threshold": 0.2}', [("a work file", None)]),
        ("config.json", b'{"threshold": 0.5}', []),
        ("threshold.pkl", pickle.dumps(0.5), []),
        ("threshold.pkl", pickle.dumps(0.2), [("a work file", None)]),
        ("above_threshold.csv", b"Ada", []),
    ],
)
def test_threshold_is_set_aside_but_the_translation_knows_of_it(tmp_path, path, data, thresholds):
    model = model_of(tmp_path, saving({"model.cbm": BOOSTER, path: data}))
    assert path not in model
    assert model_search.find_model(tmp_path / "model").thresholds == thresholds

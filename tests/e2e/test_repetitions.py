"""Users' own programs, repeated on a running stack."""

import json
import os
import shutil
import subprocess
from dataclasses import dataclass

import pytest

from harness.machines.machine import Machine
from harness.samples.parcels import write
from harness.waiting import wait_until
from polyshare.errors import Mismatch
from polyshare.verify.document import signed_by

pytestmark = pytest.mark.slow

WORLD = """
import glob, json, os, random, sys, numpy as np
files = glob.glob("/opt/ml/input/**", recursive=True) + glob.glob("/opt/ml/code/**", recursive=True)
world = dict(
    cores=len(os.sched_getaffinity(0)), environ=dict(os.environ), argv=sys.argv, folder=os.getcwd(), files=files,
    configuration=[open(path).read() for path in files if path.endswith(".json")],
    numbers=[random.random(), np.random.rand(), np.random.default_rng().random(), np.random.RandomState().rand()],
)
np.random.seed(5)
json.dump(dict(world, own=np.random.rand()), open("/opt/ml/model/world.json", "w"), sort_keys=True)
"""
RIDGE = """
import os, time, joblib, pandas
from sklearn.linear_model import Ridge
rows = pandas.read_csv("/opt/ml/input/data/train/rows.csv")
model = Ridge().fit(rows[["a", "b"]], rows.y)
{}
os.makedirs(folder := time.strftime("runs/%Y-%m-%d/%H-%M-%S"))
joblib.dump(model, folder + "/model.pkl")
"""
SEARCH = (
    "from sklearn.model_selection import GridSearchCV as G; model = G(model, {}).fit(rows[['a', 'b']], rows.y)"  # timed
)


@dataclass
class Trainer:
    stack: Machine
    command: tuple

    def train(self, program, *options):
        write(self.stack.home / "repeated-code", {"train.py": program})
        return json.loads(self.stack.polyshare(*self.command, "--json", *options).stdout)

    def world(self, model):
        self.stack.polyshare("fetch", model, "-o", model)
        return json.loads((self.stack.home / model / "world.json").read_text())


@pytest.fixture(scope="module")
def trainer(stack, tmp_path_factory):
    rows = "a,b,y\n" + "".join(f"{i},{i * i % 7},{i + i % 3}\n" for i in range(80))
    paths = ("train/rows.csv", "test/rows.csv", "validation/rows.csv", *(f"train/{i}.md" for i in range(9)))
    folder = write(tmp_path_factory.mktemp("rows"), {path: rows if ".csv" in path else path for path in paths})
    dataset = stack.json("dataset", "add", str(folder), "--visibility=public")["id"]
    options = "--dataset", dataset, "--image=uv:sklearn", "--source=repeated-code", "--no-translate", "--follow"
    return Trainer(stack, ("model", "add", *options))


def test_job_trial_and_repetition_show_a_program_the_same_world(trainer, stack, tmp_path):
    dataset = trainer.command[3]
    options = "--cpus=1", "--seed=7", "--param=rate=2", f"--input=validation={dataset}", "--", "fit"
    model = trainer.train(WORLD, *options)["id"]
    trainer.train(WORLD, "--trial", f"-o{tmp_path}", *options)
    world = trainer.world(model)
    assert json.loads((tmp_path / "model/world.json").read_text()) == world
    assert (world["cores"], world["environ"]["POLYSHARE_SEED"]) == (1, "7")
    assert stack.json("reproduce", model)["found"]["outcome"] == "MATCH"


def test_each_training_gets_a_seed_and_the_programs_own_wins(trainer, stack, tmp_path):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key"], check=True)
    first, second = (trainer.train(WORLD)["id"] for _ in range(2))
    like = trainer.train(WORLD, "--like", first, f"--sign={tmp_path / 'key'}")["id"]
    worlds = list(map(trainer.world, (first, second, like)))
    assert set(worlds[0]["numbers"]).isdisjoint(worlds[1]["numbers"])
    assert worlds[0]["own"] == worlds[1]["own"]
    assert worlds[2] == worlds[0]
    with stack.client() as client:
        document = client.document(like)
    document.request.request["seed"] += 1
    with pytest.raises(Mismatch, match="another seed"):
        signed_by(document)
    assert "--param seed=3" in stack.polyshare(*trainer.command[:5], "--seed=3", expect=1).stderr


@pytest.mark.exhaustive
def test_another_date_is_the_same_model(trainer, stack):
    program = RIDGE.format("model.saved = time.strftime('%Y-%m-%d %H:%M:%S'); time.sleep(1)")
    program += "open('threshold.txt', 'w').write('0.2')"
    model = trainer.train(program, "--visibility=public")["id"]
    stack.polyshare("login", "--user", "pat", "--organisation", "repeater", "--save", "repeater.json")
    found = stack.polyshare("reproduce", model, "--attest", environ={"POLYSHARE_CONFIG": "repeater.json"}).stdout
    assert "model.pkl: differs only in times and random ids" in found
    assert "SAME-MODEL: " in found

    def claim():
        claims = json.loads(stack.polyshare("verify", model, "--json").stdout)["claims"]
        return next(((one["outcome"], one["detail"]) for one in claims if one["name"] == "reproduced"), None)

    stack.polyshare("fetch", model, "-o", model)
    wait_until(claim)
    assert "the same model in other bytes: by 1 (repeater)" in claim()[1]


@pytest.mark.exhaustive
def test_network_with_a_long_series_of_checkpoints_is_repeated(trainer, stack):
    """Only the observer knows that a plain dict has weights, and it describes only the newest files."""
    program = """import json, time, torch
net = torch.nn.Linear(2, 1)
optimiser = torch.optim.SGD(net.parameters(), 0.1)
for epoch in range(40):
    net(torch.ones(4, 2)).sum().backward(); optimiser.step()
    torch.save(net.state_dict(), f"epoch{epoch}.pt"); time.sleep(0.02)  # longer than a tick of the disk's clock
torch.save(dict(net.state_dict()), "best.pt"); json.dump(dict(rate=0.1), open("config.json", "w"))"""
    model = trainer.train(program, "--image=uv:torch")["id"]
    found = stack.json("reproduce", model)["found"]
    assert found["outcome"] == "MATCH"
    assert [path for path in found["files"] if "/" not in path] == ["best.pt"]


@pytest.mark.exhaustive
def test_equal_translations_show_the_same_model(trainer, stack):
    model = trainer.train(RIDGE.format(SEARCH))["id"]
    found = stack.json("reproduce", model)["found"]
    assert found["outcome"] == "SAME-MODEL"
    assert "model.pkl translates to the same ONNX file (sha256:" in found["shown"][0]


@pytest.mark.exhaustive
def test_another_attribute_of_the_program_is_not_confirmed(trainer, stack):
    model = trainer.train(RIDGE.format("model.best_score = time.perf_counter()"))["id"]
    found = stack.polyshare("reproduce", model, expect=None).stdout
    assert "the rest was not compared" in found
    assert "SAME-MODEL" not in found


@pytest.mark.exhaustive
def test_one_changed_weight_is_a_mismatch_that_explains_itself(trainer, stack):
    model = trainer.train(RIDGE.format("model.coef_[1] += int.from_bytes(os.urandom(4)) / 2**32"))["id"]
    found = stack.polyshare("reproduce", model, expect=1).stdout
    assert "model.pkl: other bytes\n" in found
    assert "on 80 registered rows, the answers differ by up to " in found
    assert "likely cause: train.py:6 draws random numbers from the system" in found


def test_file_that_varies_in_each_run_accuses_nobody_unless_a_stable_one_differs(trainer, stack):
    program = """import os, struct, time
open('/opt/ml/model/weights.bin', 'wb').write(struct.pack('d', time.perf_counter()))
open('/opt/ml/model/bias.bin', 'w').write(str({}))"""
    found = stack.json("reproduce", trainer.train(program.format(1))["id"], expect=2)["found"]
    assert (found["outcome"], found["causes"]) == ("DIFFERENT-ENVIRONMENT", [])
    assert "two runs here give other bytes too" in found["shown"][-1]
    only_in_a_job = "'/runner/' in open('/proc/self/mountinfo').read()"  # stands for an operator's change
    found = stack.json("reproduce", trainer.train(program.format(f"({only_in_a_job})"))["id"], expect=1)["found"]
    assert "may not come from this training" in found["causes"][0]


def test_other_log_neither_confirms_nor_accuses(trainer, stack):
    program = "open('/opt/ml/model/train.log', 'w').write(str('/runner/' in open('/proc/self/mountinfo').read()))"
    found = stack.json("reproduce", trainer.train(program)["id"], expect=2)["found"]
    assert "named as logs" in found["shown"][-1]


def test_file_without_a_counterpart_neither_confirms_nor_accuses(trainer, stack):
    program = "import os; open(os.urandom(8).hex() + '.bin', 'wb').write(os.urandom(8))"
    found = stack.json("reproduce", trainer.train(program)["id"], expect=2)["found"]
    assert "no counterpart" in found["shown"][-1]


def test_file_without_a_counterpart_excuses_no_other_file(trainer, stack):
    program = """in_a_job = '/runner/' in open('/proc/self/mountinfo').read()
open('weights.bin', 'w').write(str(in_a_job)); in_a_job and open('more', 'w')"""
    found = stack.json("reproduce", trainer.train(program)["id"], expect=1)["found"]
    assert found["differences"] == {"more": "not in the repetition", "weights.bin": "other bytes"}


def test_second_model_in_a_file_is_not_vouched_for_by_the_first(trainer, stack):
    bundle = "model = dict(first=model, second=Ridge().fit([[0]] * 8, list(os.urandom(8))), n=os.urandom(8))"
    found = stack.json("reproduce", trainer.train(RIDGE.format(bundle))["id"], expect=1)["found"]
    assert "the rest was not compared" in "".join(found["differences"].values())


def with_gpu(home, name):
    """A machine with the device files and the nvidia-smi of a GPU. No GPU takes part."""
    smi = write(home / name, {"nvidia-smi": f"#!/bin/sh\necho '{name}, 580.1'"}) / "nvidia-smi"
    smi.chmod(0o755)
    devices = [word for device in ("nvidia0", "nvidia-uvm") for word in ("--dev-bind", "/dev/null", f"/dev/{device}")]
    prefix = [shutil.which("bwrap"), "--dev-bind", "/", "/", "--dev", "/dev", *devices]
    return Machine(home, prefix=prefix, PATH=f"{smi.parent}:{os.environ['PATH']}")


@pytest.mark.exhaustive
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can add device files for a whole registry")
def test_training_on_a_gpu_is_repeated_on_the_same_class(tmp_path):
    program = "import os; print(os.path.exists('/dev/nvidia0'), file=open('/opt/ml/model/gpu', 'w'))"
    write(tmp_path, {"train.py": program, "rows.csv": "a\n1\n"})
    with with_gpu(tmp_path, "Tesla T4").running() as machine:
        dataset = machine.json("dataset", "add", "rows.csv")["id"]
        options = "--image=uv:sklearn", "--source=train.py", "--gpus=1", "--no-translate", "--follow"
        model = machine.json("model", "add", "--dataset", dataset, *options)["id"]
        machine.polyshare("fetch", model, "-o", "model")
        assert (tmp_path / "model/gpu").read_text() == "True\n"
        found = machine.json("reproduce", model)["found"]
        assert (found["outcome"], found["differs"], found["machine"]["accelerator"]) == ("MATCH", {}, "Tesla T4")
        other = with_gpu(tmp_path, "NVIDIA L4").json("reproduce", model)["found"]
        assert other["differs"] == {"accelerator": "Tesla T4, not NVIDIA L4"}
        assert "on a machine with Tesla T4" in Machine(tmp_path).polyshare("reproduce", model, expect=1).stderr

"""Training again after an edit, with five unchanged requirements and unchanged data, on a running stack.

The platform's CPU time is that of all the stack's processes, for a program that does nothing. The data are files of
15 MB. The long training reads them once, and then computes until a minute has passed. Ours lasts from the command until
the model is on the ledger. The U-Net has 31 million weights and 2,400 images of 32 × 32 pixels; the small one has a
tenth of both. Its CPU time is that of the translation's sandboxes. They need more than the exporter, because they also
load the original model again, and run it and its translation on about 200 rows.
"""

import os
import subprocess
import tempfile
import time
from pathlib import Path

from benchmarks.measure import cost, median, row
from harness.machines.machine import Machine, polyshare_command
from harness.translation import workshop

ROUNDS = 3
FILE_BYTES, FILES, SECONDS = 15_000_000, 100, 60
REQUIREMENTS = ["lightgbm", "optuna", "seaborn", "statsmodels", "imbalanced-learn"]
PROGRAM = """
import os, pathlib, sys, time
print("first output", flush=True)
end = time.time() + float(sys.argv[1])
if float(sys.argv[1]):
    for file in pathlib.Path(os.environ["SM_CHANNEL_TRAIN"]).iterdir():
        file.read_bytes()
while time.time() < end:
    pass
pathlib.Path(os.environ["SM_MODEL_DIR"], "weights.txt").write_text("1")
"""
UNET = """
import sys, numpy, torch
from torch import nn
folder, width, images = sys.argv[1], int(sys.argv[2]), int(sys.argv[3])
def block(a, b):
    return nn.Sequential(nn.Conv2d(a, b, 3, padding=1), nn.ReLU(), nn.Conv2d(b, b, 3, padding=1), nn.ReLU())
class Level(nn.Module):
    def __init__(self, a, b, depth):
        super().__init__()
        inner = Level(b, 2 * b, depth - 1) if depth else block(b, 2 * b)
        self.down, self.up = block(a, b), block(2 * b, b)
        self.inner = nn.Sequential(nn.MaxPool2d(2), inner, nn.ConvTranspose2d(2 * b, b, 2, 2))
    def forward(self, x):
        x = self.down(x)
        return self.up(torch.cat([x, self.inner(x)], 1))
torch.manual_seed(0)
net, x = nn.Sequential(Level(1, width, 3), nn.Conv2d(width, 1, 1)).eval(), torch.rand(images, 1, 32, 32)
program = torch.export.export(net, (x[:2].clone(),), dynamic_shapes=({0: torch.export.Dim.AUTO},))
torch.export.save(program, folder + "/model/model.pt2")
numpy.savez(folder + "/test/images.npz", X=x.numpy())
"""
EXPORTER = "import sys, torch; torch.onnx.export(torch.export.load(sys.argv[1]), verbose=False).save(sys.argv[2])"


def run():
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        home = Path(name)
        with Machine(home).running() as machine:
            rows = [*_trainings(machine, FILES // 10, REQUIREMENTS[:1], SECONDS // 10)]
            rows += _trainings(machine, FILES, REQUIREMENTS, SECONDS)
        return [*rows, _unet(home / "small", "a small U-Net", 20, 240), _unet(home / "large", "a U-Net", 64, 2400)]


def _trainings(machine, files, requirements, seconds):
    data, size = machine.home / f"data-{files}", f"{files * FILE_BYTES / 1e9:g} GB"
    data.mkdir()
    for number in range(files):
        (data / f"{number}.bin").write_bytes(os.urandom(FILE_BYTES))
    small, large = (machine.json("dataset", "add", str(path))["id"] for path in (data / "0.bin", data))

    _train(machine, small, requirements)
    turns = [[_train(machine, small, needed)[0] for needed in (requirements, [])] for _ in range(ROUNDS)]
    what = f"from an edit to the first output, s, requirements: {len(requirements)} (peer: none)"
    yield row(what, *map(median, zip(*turns, strict=True)))

    first, second = (_platform_seconds(machine, large) for _ in range(2))
    yield row(f"the platform's CPU seconds for a second training on {size} (peer: the first)", second, first)

    _, ours = _train(machine, large, requirements, seconds)
    folders = {"SM_CHANNEL_TRAIN": str(data), "SM_MODEL_DIR": str(machine.home)}
    plain = cost([workshop.python("uv:sklearn"), "-c", PROGRAM, str(seconds)], folders)
    yield row(f"a training of {seconds} s with requirements and {size}, s (peer: the plain script)", ours, plain.wall)


def _train(machine, dataset, requirements, seconds=0):
    """The seconds until the program's first output, and until the command ends."""
    code = Path(tempfile.mkdtemp(dir=machine.home))
    (code / "train.py").write_text(f"{PROGRAM}# {code.name}\n")
    if requirements:
        (code / "requirements.txt").write_text("\n".join(requirements))
    options = "--dataset", dataset, "--image", "uv:sklearn", "--source", code, "--no-translate", "--follow"
    started = time.perf_counter()
    command = [polyshare_command(), "model", "add", *options, "--", str(seconds)]
    with subprocess.Popen(command, env=machine.environ, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        times = {line: time.perf_counter() - started for line in process.stdout}
    assert process.returncode == 0, times
    assert not any(b"installed" in line for line in times), times
    return times[b"first output\n"], time.perf_counter() - started


def _platform_seconds(machine, dataset):
    def used():
        time.sleep(1)  # the runner counts a job's time when its process has ended
        supervisor = machine.supervisor()
        return sum(sum(process.cpu_times()[:4]) for process in (supervisor, *supervisor.children(recursive=True)))

    before = used()
    _train(machine, dataset, [])
    return used() - before


def _unet(folder, name, width, images):
    for part in ("model", "test"):
        (folder / part).mkdir(parents=True)
    workshop.prepare("uv:gate")
    workshop.run("uv:translator-torch", "-c", UNET, str(folder), str(width), str(images))
    ours = workshop.Workshop(folder / "work")
    ours.translate(folder)
    bare = cost([workshop.python("uv:translator-torch"), "-c", EXPORTER, folder / "model/model.pt2", folder / "b.onnx"])
    seconds = sum(finished.cpu_seconds for finished in ours.finished)
    return row(f"CPU seconds for translating {name} (peer: its bare exporter)", seconds, bare.cpu)

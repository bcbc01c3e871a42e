"""JPEG files of 1280 × 720 pixels through `run`, `load`, `serve`, an evaluation and the built-in trainer.

The peer is bare_images.py: Pillow, ONNX Runtime and two threads, without any check. Both give the same scores. The
networks are a ResNet-18 for 64 × 64 pixels and a tiny one. One file in 50 has another size. Each time is the best of
several rounds.

`run` includes the command line and the sandbox, whose start decides its time for a few files. `load` is a model that is
already open. The server's rate is per second of its CPU time. An evaluation and its peer have one core, as a job has,
and the evaluation also checks each file first. The trainer's peer is a script with torchvision's ImageFolder that keeps
the pixels in memory, and trains the same network for as many epochs.

`python -m benchmarks.images FOLDER` keeps the files and the models in a folder.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import numpy as np
from PIL import Image

from benchmarks import bare_images
from benchmarks.measure import Row, cost, python, row, seconds_of
from benchmarks.rates import median_rates, started
from benchmarks.run_tables import UNBOXED
from benchmarks.stack import stack
from harness.paths import BIN, CACHE
from harness.translation import evaluations, workshop
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.pipeline import Translated
from polyshare.toolkit.inference import Predictor

COUNTS, ROUNDS, EPOCHS = (10, 1000), 3, 3
SIDES = {"ResNet-18": 64, "a tiny network": 32}
CLASSES = ["good", "rusty"]
_BARE = bare_images.__file__
_EXPORT = """
import sys, torch, torchvision
from torch import nn
side = int(sys.argv[2])
tiny = nn.Sequential(nn.Conv2d(3, 8, 3), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(8, 2))
net = torchvision.models.resnet18(num_classes=2) if side == 64 else tiny
example, rows = (torch.zeros(2, 3, side, side),), ({0: torch.export.Dim("rows")},)
torch.onnx.export(net.eval(), example, sys.argv[1], input_names=["x"], dynamic_shapes=rows, external_data=False)
"""
_TRAIN = "from polyshare.toolkit.programs.trainers.torch.train import main; main()"
_TRAIN_BARE = """
import sys, torch
from torchvision import datasets, transforms
from polyshare.toolkit.programs.trainers.torch.mlp import ConvNet
files = datasets.ImageFolder(sys.argv[1], transforms.Compose([transforms.Resize((64, 64)), transforms.ToTensor()]))
x, y = map(torch.cat, zip(*torch.utils.data.DataLoader(files, 32, num_workers=2)))
net = ConvNet(3, 64, [100], 2, "relu", True)
optimiser = torch.optim.Adam(net.parameters())
for _ in range(int(sys.argv[2])):
    for batch in torch.randperm(len(x)).split(32):
        optimiser.zero_grad()
        torch.nn.functional.cross_entropy(net.scores(x[batch]), y[batch]).backward()
        optimiser.step()
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as folder:
        return list(compare(Path(folder)))


def compare(folder: Path) -> Iterator[Row]:
    photos = {count: _photos(folder / str(count), count) for count in COUNTS}
    if not (folder / "trust.json").exists():
        _translate(folder)
    for name, side in SIDES.items():
        made = Translated(folder / f"side-{side}/model.onnx", folder / f"side-{side}/certificate.json", {})
        for count, data in photos.items():
            for door, timed in (("run", _run), ("load", _load), ("evaluate", _evaluate)):
                yield row(f"{door}, {name}: {count:,} photos, s (peer: a bare script)", *timed(made, side, data))
        rates = _serve(made, side, next(photos[COUNTS[0]].rglob("*1.jpg")))
        yield row(f"serve, {name}: photos a second (peer: a bare ASGI application)", *rates, is_rate=True)
    peaks = [cost(python("-c", UNBOXED, made.model, data)).peak / 2**20 for data in (photos[COUNTS[1]], _some(folder))]
    yield row(f"run, {name}: {COUNTS[1]:,} photos, MiB (peer: a tenth of them)", *peaks)
    for data in (_some(folder), photos[COUNTS[1]]):
        yield row(f"trainer: {int(data.name):,} photos, s (peer: torchvision)", *_train(folder / "job", data))


def _best(ours: Callable[[], object], peer: Callable[[], object]) -> list[float]:
    rounds = [(seconds_of(ours), seconds_of(peer)) for _ in range(ROUNDS)]
    return [min(times) for times in zip(*rounds, strict=True)]


def _run(made: Translated, side: int, data: Path) -> list[float]:
    answers, expected = data.with_name("ours.npz"), data.with_name("bare.npy")

    def ours() -> None:
        answers.unlink(missing_ok=True)
        command = [BIN / "polyshare", "run", made.model, "--input", data, "--output", answers]
        cost(command, {"POLYSHARE_ENVIRONMENTS": str(CACHE)})

    times = _best(ours, lambda: cost(python(_BARE, "run", made.model, str(side), data, expected)))
    (scores,) = (array for array in np.load(answers).values() if array.ndim == 2)
    np.testing.assert_allclose(scores, np.load(expected), atol=1e-4)
    return times


def _load(made: Translated, side: int, data: Path) -> list[float]:
    files = sorted(data.rglob("*.jpg"))
    ours, bare = (
        Predictor(made.model, read_certificate(made.certificate).rules()),
        bare_images.Network(made.model, side),
    )
    return _best(lambda: ours.predict(files), lambda: bare.of_files(files))


def _evaluate(made: Translated, side: int, data: Path) -> list[float]:
    out = data.with_name("evaluation")
    shutil.rmtree(out, ignore_errors=True)
    ours = [*_one_core(), *evaluations.command(made, data, out)]
    bare = [*_one_core(), *python(_BARE, "run", made.model, str(side), data, out / "bare.npy", "1")]
    return _best(lambda: cost(ours), lambda: cost(bare))


def _serve(made: Translated, side: int, photo: Path) -> list[float]:
    body = photo.read_bytes()
    headers = f"host: 127.0.0.1\r\ncontent-type: image/jpeg\r\ncontent-length: {len(body)}"
    request = f"POST /predict HTTP/1.1\r\n{headers}\r\n\r\n".encode() + body
    trust = made.model.parent.with_name("trust.json")
    ours = [BIN / "polyshare", "serve", made.model.parent, "--trust", trust, "--threads", "1", "--port", "PORT"]
    bare = python(_BARE, "serve", made.model, str(side), "PORT")
    with started([*_one_core(), *ours]) as our_server, started([*_one_core(), *bare]) as bare_server:
        return median_rates([(our_server, request), (bare_server, request)], ROUNDS)


def _train(job: Path, data: Path) -> list[float]:
    root = job / "opt/ml"
    shutil.rmtree(job, ignore_errors=True)
    shutil.copytree(data, root / "input/data/train", copy_function=os.link)
    for part in ("input/config", "model", "output"):
        (root / part).mkdir()
    (root / "input/config/hyperparameters.json").write_text(json.dumps({"max_iter": EPOCHS}))
    interpreter = workshop.python("uv:torch")
    environ = {"POLYSHARE_SANDBOX_ROOT": str(job), "PYTHONPATH": str(workshop.prepare("uv:torch").programs)}
    bare = [interpreter, "-c", _TRAIN_BARE, data, str(EPOCHS)]
    return _best(lambda: cost([interpreter, "-c", _TRAIN], environ), lambda: cost(bare, environ))


def _one_core() -> list[str]:
    return ["taskset", "-c", str(max(os.sched_getaffinity(0)))]


def _some(folder: Path) -> Path:
    return _photos(folder / str(COUNTS[1] // 10), COUNTS[1] // 10)


def _photos(folder: Path, count: int) -> Path:
    if folder.exists():
        return folder
    chance = np.random.default_rng(count)
    for number in range(count):
        size = (1280, 720) if number % 50 else (960, 1280)
        file = folder / CLASSES[number % 2] / f"{number:04}.jpg"
        file.parent.mkdir(parents=True, exist_ok=True)
        Image.fromarray(chance.integers(0, 256, (45, 80, 3), np.uint8)).resize(size).save(file, quality=85)
    return folder


def _translate(folder: Path) -> None:
    """Write each network's translation to the folder with its side, and the registry's trust root to trust.json."""
    normalised = {"mean": bare_images.MEAN.tolist(), "std": bare_images.STD.tolist()}
    with stack(CACHE) as running, running.client() as client:
        for side in SIDES.values():
            native = folder / f"native-{side}"
            native.mkdir()
            workshop.run("uv:translator-torch", "-c", _EXPORT, str(native / "net.onnx"), str(side))
            described = {"classes": CLASSES, "image": [{"resize": [side, side]}, {"divide": 255}, normalised]}
            (native / "signature.json").write_text(json.dumps(described))
            *_, model = client.follow(client.import_model(native, name=native.name).id)
            list(client.follow(client.translate(model.id).id))
            client.fetch(client.translation(model.id), folder / f"side-{side}")
        (folder / "trust.json").write_text(json.dumps(running.profile.ledger))


if __name__ == "__main__":
    for result in compare(Path(sys.argv[1]).resolve()):
        print(result["what"], result["ours"], result["peer"], result["ratio"], sep="\t", flush=True)

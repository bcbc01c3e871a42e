"""Runs small training programs under the real observer, in the real environments, and translates their models."""

import json
import shutil
import subprocess
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import pandas as pd
from PIL import Image

from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.runs import REPEATABLE
from polyshare.toolkit.inference import Predictor

PRELOADED = {
    "sklearn": ("pandas", "sklearn.ensemble", "sklearn.compose", "skops.io"),
    "boosting": ("pandas", "xgboost", "lightgbm", "catboost"),
    "torch": ("torchvision", "torchvision.transforms.v2", "torch.onnx", "pandas", "sklearn.preprocessing"),
    "tensorflow": ("keras", "pandas"),
    "translator-torch": ("timm",),
}


@dataclass
class Trained:
    root: Path

    @property
    def data(self):
        return self.root / "input/data/train"

    @property
    def own(self):
        """The program's own `values` and `labels` for all its data, and the inputs `x` that its model got for them."""
        return np.load(self.root / "code/own.npz")

    @property
    def observed(self):
        return json.loads((self.root / "model/polyshare-observed/models.json").read_text())["models"]

    def files(self):
        model = self.root / "model"
        return {str(path.relative_to(model)): path.read_bytes() for path in model.rglob("*") if path.is_file()}


class Trainings(ExitStack):
    def __init__(self, residents):
        super().__init__()
        self._residents = residents
        self._servers = {}

    def train(self, environment, program, root, mode="observed", write=None):
        shutil.rmtree(root, ignore_errors=True)
        trained = Trained(root)
        for folder in (root / "code", root / "model", trained.data):
            folder.mkdir(parents=True)
        write = write or (write_table if "kilns.csv" in program else write_images)
        write(trained.data)
        (root / "code/train.py").write_text(program)
        server = self._server(environment, mode)
        print(root, file=server.stdin, flush=True)
        assert server.stdout.readline() == "0\n", (root / "log").read_text()
        return trained

    def translate(self, trained, trained_by="observed program", **options):
        """The predictor, and the translation."""
        work = trained.root / f"translation-{len(list(trained.root.glob('translation-*')))}"
        options = ConversionOptions(rows=64, trained_by=trained_by, **options)
        data = trained.data if trained.data.exists() else None
        made = self._residents.translate(
            trained.root / "model", data, work, options=options, work_files=trained.root / "code"
        )
        document = read_certificate(made.certificate)
        predictor = Predictor(made.model, document.rules())
        if predictor.takes == "rows" and predictor.preprocessing == "raw":
            assert document.standalone.file, document.standalone.reason
        return predictor, made

    def _server(self, environment, mode):
        if (environment, mode) not in self._servers:
            programs = self._residents.prepare(f"uv:{environment}").programs
            command = [programs.parent / "venv/bin/python", Path(__file__).with_name("fork_server.py"), programs, mode]
            pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
            server = self.enter_context(subprocess.Popen([*command, *PRELOADED[environment]], env=REPEATABLE, **pipes))
            self.callback(server.kill)
            self._servers[environment, mode] = server
        return self._servers[environment, mode]


def write_table(folder, rows=150):
    random = np.random.default_rng(SEED)
    heat, minutes = random.normal(900, 60, rows).round(3), random.normal(40, 8, rows).round(3)
    table = {
        "id": np.arange(rows),
        "heat": heat,
        "minutes": minutes,
        "salt": random.uniform(0.001, 0.002, rows).round(7),
        "water": np.where(np.arange(rows) % 15, random.uniform(5, 9, rows).round(2), np.nan),
        "clay": random.choice(["red", "white", "grey"], rows),
        "note": [" ".join(random.choice(["Dry", "wet", "thin", "glazed", "old"], 4)) for _ in range(rows)],
        "state": np.array(["raw", "whole", "cracked"])[np.digitize(heat + 5 * minutes, [1070, 1130])],
    }
    pd.DataFrame(table).to_csv(folder / "kilns.csv", index=False)


def write_images(folder):
    random = np.random.default_rng(SEED)
    for number in range(18):
        path = folder / ("cup", "jug", "vase")[number % 3] / f"{number:02}.png"
        path.parent.mkdir(exist_ok=True)
        Image.fromarray(random.integers(0, 256, (*random.integers(20, 40, 2), 3), np.uint8)).save(path)

"""The user of this suite's registry, and this machine's hardware."""

import json
import os
import random
import re
from pathlib import Path

import numpy as np
from PIL import Image, ImageDraw

from harness.paths import CACHE
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.gpus import gpus

PROGRAMS = Path(__file__).with_name("programs")
KIT = os.environ.get("POLYSHARE_TEST_GPU_KIT")  # the environments of tools/gpu_kit.py
ENVIRONMENTS = Path(KIT or CACHE)
GPUS = min(1, len(gpus()))
PROVIDER = "cuda" if GPUS else "cpu"
ON_PROVIDER = ("--provider", "cuda", "--allow-cpu") if GPUS else ()  # ONNX Runtime computes shapes on the CPU
IN_SANDBOX = (*ON_PROVIDER, "--gpu") if GPUS else ()
RUNTIME = "uv:gate-gpu" if GPUS else "uv:gate"
CLASSES = ("crack", "dent", "fine")
LONG = 3600  # seconds of a command, which may have to install an environment


class User:
    def __init__(self, machine):
        self.machine = machine
        self._trained = {}

    def polyshare(self, *words, **options):
        return self.machine.polyshare(*map(str, words), timeout=LONG, **options).stdout

    def train(self, name, *options, image="uv:torch"):
        """Trains a model once. Returns the JSON that its program has printed."""
        if name not in self._trained:
            job = "--dataset", "local/parts", "--image", image, "--gpus", GPUS, "--source", PROGRAMS, "--seed", 1
            self.polyshare("model", "add", *job, "--name", name, "--follow", *options)
            self._trained[name] = printed(self.polyshare("logs", f"local/{name}"))
        return self._trained[name]

    def variant(self, name, *options):
        return self.train(name, *options, "--", name)

    def scores(self, name, images="parts/test"):
        """Those of `run`."""
        answers = self.machine.home / "answers.npz"
        answers.unlink(missing_ok=True)
        self.polyshare("run", f"local/{name}", "--input", images, "-o", answers, *IN_SANDBOX)
        arrays = np.load(answers).values()
        return next(array for array in arrays if array.shape[1:] == (len(CLASSES),))


def printed(log):
    return json.loads(re.search("OWN (.*)", log)[1])


def venv_of(reference):
    return environment.prepare_environment(environment.resolve_environment(reference), ENVIRONMENTS).programs.with_name(
        "venv"
    )


def write_parts(folder, count):
    chance = random.Random(count)
    for kind in CLASSES:
        (folder / kind).mkdir(parents=True)
        for number in range(count):
            image = Image.frombytes("L", (80, 60), chance.randbytes(4800)).resize((320, 240)).convert("RGB")
            x, y = chance.randrange(200), chance.randrange(120)
            if kind == "crack":
                ImageDraw.Draw(image).line([x, y, x + 110, y + 110], "blue", 30)
            if kind == "dent":
                ImageDraw.Draw(image).ellipse([x, y, x + 100, y + 100], "orange")
            image.save(folder / kind / f"{number:04}.jpg")

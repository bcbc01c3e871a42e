"""A real job in the image of each `uv:` environment, under podman (`make test-images`).

The images are built by infra/images/build.sh, and removed after their tests. To test published ones instead, set
POLYSHARE_TEST_IMAGES to their prefix; PULL_ARGS has further options for podman pull.
"""

import os
import shutil
import subprocess
from dataclasses import replace

import pytest

from harness import contract
from harness.paths import ROOT
from polyshare.runner.jobs import steps
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox import definitions, environment
from polyshare.runner.sandbox.isolation import container
from polyshare.runner.sandbox.run import Prepared

TRAINERS = [name for name in environment.environment_names() if not name.startswith(("gate", "translator"))]
GATES = [name for name in environment.environment_names() if name.startswith("gate")]
ROWS = b"a,b,kind\n" + b"".join(b"%d,%d,%d\n" % (i, i * i % 7, i % 2) for i in range(200))

pytestmark = pytest.mark.skipif(not shutil.which("podman"), reason="there is no podman on PATH")


@pytest.mark.parametrize("trainer", TRAINERS)
def test_a_trainer_and_its_translator(trainer, jobs):
    model = jobs.perform("train", {"train": {"rows.csv": ROWS}}, environment=pinned(trainer))
    jobs.translate({"model": model, "test": {"rows.csv": ROWS}}, definitions.translator_of(trainer))


@pytest.mark.parametrize("gate", GATES)
def test_a_gate_and_the_translator_of_onnx(gate, jobs):
    """All gates have the same programs, so each can serve a translation, on the CPU."""
    jobs.gate = gate
    model = (ROOT / "tests/vectors/translation-format-2/model.onnx").read_bytes()
    jobs.translate({"model": {"model.onnx": model}}, "translator-onnx", opset=22)  # older runtimes lack the newest


def test_an_image_keeps_the_training_contract(jobs):
    model = jobs.perform("train", contract.CHANNELS, environment=pinned("sklearn"), **contract.REQUEST)
    assert contract.failures(model) == {}


def test_no_environment_is_left_out():
    assert {*TRAINERS, *GATES, *map(definitions.translator_of, TRAINERS), "translator-onnx"} == set(
        environment.environment_names()
    )


@pytest.fixture(scope="module")
def images():
    """The images that podman has, by their environments."""
    present = {}
    yield present
    _remove(present, set(present))


@pytest.fixture
def jobs(platform, client, images, tmp_path):
    yield Jobs(platform, client, images, tmp_path)
    small_and_shared = {pinned("gate"), pinned("translator-onnx")}
    _remove(images, images.keys() - small_and_shared)


def _remove(images, references):
    for reference in references:
        subprocess.run(["podman", "rmi", images.pop(reference)], check=True, capture_output=True)


def pinned(name):
    return environment.resolve_environment(f"uv:{name}")


class Jobs:
    """Performs jobs with all their runs in images, as a cluster does."""

    def __init__(self, platform, client, images, folder):
        self.platform, self.client, self.images, self.folder = platform, client, images, folder
        self.gate = "gate"  # the environment whose image runs the gate
        self.used = set()

    def perform(self, action, channels, **document):
        job = self.platform.add(action, channels, wall=900, **document)
        work = self.folder / job.id
        work.mkdir()
        steps.perform(job, self.client, steps.Workspace(work, work, sandbox=InImage, prepare=self._prepare))
        completion = self.platform.completions[job.id]
        assert completion["outcome"] != "failed", completion["reason"]
        return self.platform.result(job)

    def translate(self, channels, translator, opset=None):
        environments = {"environment": pinned(translator), "gate": pinned("gate")}
        files = self.perform("translate", channels, translate={"opset": opset}, **environments)
        assert {"model.onnx", "certificate.json"} <= files.keys()
        assert {pinned(translator), pinned(self.gate)} <= self.used

    def _prepare(self, reference, *_):
        chosen = pinned(self.gate) if reference == pinned("gate") else reference
        if chosen not in self.images:
            self.images[chosen] = _image(chosen)
        self.used.add(chosen)
        return Prepared(reference, image=self.images[chosen], python="python")


def _image(reference):
    image = EnvironmentImage.of(reference, os.environ.get("POLYSHARE_TEST_IMAGES", ""))
    if image.prefix:
        subprocess.run(["podman", "pull", "-q", *os.environ.get("PULL_ARGS", "").split(), str(image)], check=True)
        return str(image)
    build = [ROOT / "infra/images/build.sh", f"uv:{image.name}"]
    subprocess.run(build, env={**os.environ, "ENGINE": "podman"}, check=True)
    return f"localhost/polyshare-uv-{image.name}:built"


class InImage:
    """podman, with the image's own PATH, and its entry point as the command `python`."""

    def __init__(self, _reference):
        self._engine = container.probe_engine()
        self.name, self.gaps = self._engine.name, self._engine.gaps

    def run(self, run, **options):
        assert run.command[0] == "python"
        environ = {name: value for name, value in run.environ.items() if name != "PATH"}
        return self._engine.run(replace(run, command=run.command[1:], environ=environ), **options)

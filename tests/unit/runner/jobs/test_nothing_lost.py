"""Generated programs leave any files in their working folder. Each changed byte is kept, or counted and named."""

import gzip
import hashlib
import io
import random
import tarfile
import zipfile

import pytest

from harness.seed import SEED
from polyshare.core.domain.job_request import CONTRACT_REVISION
from polyshare.runner.jobs import outputs
from polyshare.runner.jobs.steps import perform
from polyshare.runner.sandbox import environment

pytestmark = pytest.mark.slow
FOLDERS = ["", "", "out/", "data/", ".cache/", "__pycache__/", "wandb/run/", "checkpoint-3/", "mlruns/0/", "é ü/"]
STEMS = ["model", "weights", "model_step1", "model_step2", "epoch1", "best", "last", "X_train", "metrics", "a:b", "AUX"]
ENDINGS = [".pt", ".npy", ".pkl", ".csv", ".json", ".log", ".safetensors", ".md", ".pyc", ".cbm", ""]
WAYS = ["new", "backdated", "same name and size", "source with its old time", "hard link", "link", "copy"]
ARCHIVES = ["base.zip", "base.tar.gz"]
PROGRAM = """import os, pathlib, shutil
for archive in {archives}: shutil.unpack_archive(os.environ["SM_CHANNEL_TRAIN"] + "/" + archive)
for way, name, data in {steps}:
    path = pathlib.Path(name)
    path.parent.mkdir(parents=True, exist_ok=True)
    before = path.stat() if path.exists() else None
    path.write_bytes(bytes.fromhex(data))
    if way == "backdated": os.utime(path, (1, 1))
    if way == "source with its old time": os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
    if way == "hard link": os.link(path, name + ".also")
    if way == "link": os.symlink(path.name, name + ".also")
exit({code})
"""


class Generated:
    def __init__(self, number):
        self.random = random.Random(f"{SEED} {number}")
        names = [folder + stem + ending for folder in set(FOLDERS) for stem in STEMS for ending in ENDINGS]
        self.steps = [("new", "trained.cbm", b"CBM1 trained")]
        self.source, self.inputs, members = {}, {}, {archive: {} for archive in ARCHIVES}
        for at, name in enumerate(self.random.sample(sorted(names), 8 * len(WAYS))):
            way, data, other = WAYS[at % len(WAYS)], self.content(), self.content()
            if way == "source with its old time":
                name = name.replace(":", "").replace("AUX", "aux1")  # a source has only portable names
                self.source[name] = other
            elif way == "same name and size":
                members[self.random.choice(ARCHIVES)] |= {name: other, f"unchanged{at}.bin": self.content()}
            elif way == "copy":
                self.inputs[f"input{at}"] = data
            self.steps.append((way, name, data))
        self.unchanged = {*self.inputs.values(), *(data for files in members.values() for data in files.values())}
        self.inputs |= {"base.zip": zipped(members["base.zip"]), "base.tar.gz": tarred(members["base.tar.gz"])}

    def content(self):
        return self.random.choice([b"CBM1", b"\0\0\0\0"]) + self.random.randbytes(20)

    def run(self, platform, client, place, code):
        steps = [(way, name, data.hex()) for way, name, data in self.steps]
        source = self.source | {"train.py": PROGRAM.format(archives=ARCHIVES, steps=steps, code=code).encode()}
        image = environment.resolve_environment("uv:sklearn")
        channels = {"train": self.inputs, "code": source}
        self.job = platform.add("train", channels, environment=image, contract=CONTRACT_REVISION, observe=False)
        perform(self.job, client, place)
        self.done = platform.completions[self.job.id]
        assert self.done["outcome"] == ("failed" if code else "trained"), self.done["reason"]
        self.kept = {file["digest"] for file in self.done["files"] + self.done["work"]}
        return {name: way for way, name, data in self.steps if way != "copy" and not self.is_kept(data)}

    def is_kept(self, data):
        return any(hashlib.sha256(data).hexdigest() in digest for digest in self.kept)


def zipped(files):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return buffer.getvalue()


def tarred(files):
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, data in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, io.BytesIO(data))
    return gzip.compress(buffer.getvalue())


@pytest.mark.in_ci("00-succeeds", "01-succeeds", "00-fails")
@pytest.mark.parametrize("code", [0, 1], ids=["succeeds", "fails"])
@pytest.mark.parametrize("number", range(20), ids="{:02}".format)
def test_every_changed_byte_is_kept_but_no_copy_of_an_input(platform, client, place, number, code):
    program = Generated(number)
    assert program.run(platform, client, place, code) == {}
    assert code or not any(map(program.is_kept, program.unchanged))


@pytest.mark.parametrize("code", [0, 1])
def test_files_beyond_the_limits_are_counted_and_named_only_in_a_work_file(platform, client, place, monkeypatch, code):
    monkeypatch.setattr(outputs, "MOST_FILES", 150)
    program = Generated(0)
    beyond = [f"many/potter{number}" for number in range(150)] + ["deep/" * 20 + "potter"]
    program.steps += [("new", name, name.encode()) for name in beyond]
    assert program.run(platform, client, place, code).keys() == set(beyond)
    told = program.done["reason"] or program.done["metadata"]["warnings"]
    assert "151 files of the working folder could not be kept" in told
    assert "potter" not in told
    (listed,) = (file for file in program.done["work"] if file["path"] == "polyshare-not-kept.txt")
    assert hashlib.sha256("".join(f"{name}\n" for name in sorted(beyond)).encode()).hexdigest() in listed["digest"]

"""Hostile training outputs are read only once: the job ends with a model or with a reason."""

from __future__ import annotations

import io
import json
import lzma
import os
import random
import zipfile
from collections.abc import Callable, Iterator
from pathlib import Path

import httpx
import pytest

from harness.machines.machine import Machine
from harness.servers.job_platform import Platform, serving
from harness.waiting import wait_until
from polyshare.errors import Invalid
from polyshare.runner.jobs import steps
from polyshare.runner.jobs.remote import read_document
from polyshare.runner.jobs.steps import Workspace
from polyshare.runner.sandbox.run import Finished
from polyshare.runner.translation import isolated_find, model_search

DONE = Finished("done", "", 0, 1, 1, 1)
DEEP = b"[" * 500_000


def archive(method: int = zipfile.ZIP_DEFLATED, name: str = "schema.json") -> bytes:
    written = io.BytesIO()
    with zipfile.ZipFile(written, "w", method) as made:
        made.writestr(name, b'{"__module__": "sklearn.pipeline"}' * 20)
    return written.getvalue()


def corrupt(data: bytes, seed: int = 0) -> bytes:
    """Change some bytes between the first and the last header."""
    chosen, changed = random.Random(seed), bytearray(data)
    for _ in range(chosen.randint(1, 8)):
        changed[chosen.randrange(30, len(data) - 22)] = chosen.randrange(256)
    return bytes(changed)


def described(**fields: object) -> dict[str, bytes]:
    return {"model/signature.json": json.dumps(fields).encode(), "model/m.pkl": b"\x80\x04csklearn.x\n."}


FILES: dict[str, dict[str, bytes]] = {
    "corrupt LZMA archive": {"model/m.skops": corrupt(archive(zipfile.ZIP_LZMA))},
    "LZMA with a dictionary of 4 GiB": {"model/m": b"\x5d\xff\xff\xff\xff" + bytes(100)},
    "XZ cut short": {"model/m.joblib": lzma.compress(bytes(10_000))[:50]},
    "name of 300 characters": described(framework="sklearn", model="x" * 300),
    "name outside": described(framework="sklearn", model="../../../../etc/passwd"),
    "name with a null byte": described(framework="sklearn", model="m\0.pkl"),
    "name that is half a character": described(framework="\ud800", model="\ud800"),
    "numbers that no other format holds": described(framework="sklearn", x=10**400, y=-(10**4000)),
    "deep description": {"model/signature.json": DEEP, "model/m": b"1"},
    "deep enough to be read and not written": {"model/signature.json": b'{"a":' * 330 + b"1" + b"}" * 330},
    "description in Latin-1": {"model/signature.json": '{"framework": "é"}'.encode("latin-1"), "model/m": b"1"},
    "MLmodel with aliases": {"model/MLmodel": b"a: &a [x, x]\nflavors: {sklearn: [*a, *a]}", "model/m": b"1"},
    "MLmodel that is deep": {"model/MLmodel": DEEP[:100_000], "model/m": b"1"},
    "source of empty lines": {"model/m.py": b"\n" * 240_000},
    "metrics that are deep": {"output/metrics.json": DEEP, "model/m": b"1"},
    "metrics that are no numbers": {
        "output/metrics.json": b'{"a": NaN, "b": -Infinity, "c": 1e999, "d": 1%s, "\\ud800": 1, "\\u001b[2J": 1}'
        % (b"0" * 4000),
        "model/m": b"1",
    },
}


def link(model: Path) -> None:
    (model / "signature.json").symlink_to("/dev/zero")


def fifo(model: Path) -> None:
    os.mkfifo(model / "signature.json")


def sparse(model: Path) -> None:
    with (model / "m").open("wb") as file:
        file.truncate(2**36)


def not_unicode(model: Path) -> None:
    Path(os.fsdecode(os.fsencode(model) + b"/\xff\xfe")).write_bytes(b"1")


@pytest.fixture(scope="module")
def platform() -> Iterator[Platform]:
    with serving() as running:
        yield running


def publish(platform: Platform, work: Path, fill: Callable[[Path], None]) -> dict[str, object]:
    """Finish a training whose outputs `fill` writes; return its completion."""
    job = platform.add("train", {"train": {"d": b"1"}})
    for folder in ("model", "output"):
        (work / folder).mkdir()
    fill(work)
    (work / "log").mkdir()
    steps.log_path(work).write_bytes(b"\x1b]0;title\x07 \xff the end\n")
    begun = {"started": 0, "inputs": [], "sandbox": "none", "gaps": []}
    with httpx.Client(trust_env=False) as client:
        assert steps.publish(job, client, Workspace(work, work), read_document(platform.jobs[job.id]), begun, DONE, {})
    return platform.completions[job.id]


@pytest.mark.slow
@pytest.mark.parametrize("name", FILES)
def test_model_with_hostile_files_is_published_unchanged(name: str, platform: Platform, tmp_path: Path) -> None:
    def write(work: Path) -> None:
        for path, data in FILES[name].items():
            (work / path).write_bytes(data)

    completion = publish(platform, tmp_path, write)
    assert completion["outcome"] == "trained", completion["reason"]


def test_name_that_is_not_unicode_does_not_lose_the_model(platform: Platform, tmp_path: Path) -> None:
    assert publish(platform, tmp_path, lambda work: not_unicode(work / "model"))["outcome"] == "trained"


@pytest.mark.parametrize("make", [link, fifo, sparse])
def test_model_with_special_files_fails_once_with_a_reason(
    make: Callable[[Path], None], platform: Platform, tmp_path: Path
) -> None:
    completion = publish(platform, tmp_path, lambda work: make(work / "model"))
    assert completion["outcome"] == "failed"
    assert str(completion["reason"]).startswith("the training failed: ")


def test_corrupt_archives_raise_only_the_expected_error(tmp_path: Path) -> None:
    wholes = [
        archive(method) for method in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED, zipfile.ZIP_BZIP2, zipfile.ZIP_LZMA)
    ]

    def is_found(data: bytes) -> bool:
        (tmp_path / "model").write_bytes(data)
        try:
            return bool(model_search.find_model(tmp_path))
        except Invalid:
            return False

    assert all(map(is_found, wholes))
    assert {is_found(corrupt(wholes[seed % 4], seed)) for seed in range(400)} == {True, False}


def test_archive_needing_too_much_memory_is_rejected(tmp_path: Path) -> None:
    """An LZMA member specifies the dictionary size that its reader must allocate."""
    data = archive(zipfile.ZIP_LZMA)
    start = data.index(b"schema.json") + len("schema.json")
    (tmp_path / "m").write_bytes(data[: start + 5] + b"\xff\xff\xff\xef" + data[start + 9 :])
    with pytest.raises(Invalid, match="MemoryError"):
        isolated_find.find_model_isolated(tmp_path)


@pytest.mark.slow
def test_training_with_corrupt_outputs_runs_once(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "data.csv").write_text("a,b\n1,2\n")
    (tmp_path / "code").mkdir()
    (tmp_path / "code" / "m.skops").write_bytes(FILES["corrupt LZMA archive"]["model/m.skops"])
    program = """import json, shutil
shutil.copy("/opt/ml/code/m.skops", "/opt/ml/model/m.skops")
json.dump({"framework": "sklearn", "model": "x" * 300}, open("/opt/ml/model/signature.json", "w"))
"""
    (tmp_path / "code" / "train.py").write_text(program)
    dataset = stack.json("dataset", "add", str(tmp_path / "data.csv"))["id"]
    add = ("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--source", str(tmp_path / "code"))
    model = stack.json("status", stack.json(*add)["id"], "--follow")
    assert (model["state"], model["attempt"]) == ("trained", 1), model["reason"]
    assert [stage["stage"] for stage in model["stages"]].count("publishing") == 1
    wait_until(lambda: stack.json("status", model["id"])["translation"], 30)
    translation = stack.json("status", stack.json("status", model["id"])["translation"], "--follow", expect=1)
    assert translation["reason"].startswith("signature.json names the model file 'xxx")
    assert [stage["stage"] for stage in translation["stages"]].count("started") == 1

"""Reading parts of an asset: chosen files, ranges, and polyshare:// paths in other tools."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import fsspec
import pandas
import pytest

from harness.machines.machine import Machine
from polyshare.client.integrations.filesystem import FileSystem
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Invalid

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    made = tmp_path_factory.mktemp("data")
    for name in ("train/a.csv", "train/b.csv", "test/c.csv"):
        (made / name).parent.mkdir(exist_ok=True)
        (made / name).write_text(f"x,y\n1,{name}\n2,{name}\n")
    (made / "large.bin").write_bytes(os.urandom(SMALLEST_PART) + b"the end")
    return made


@pytest.fixture(scope="module")
def dataset(stack: Machine, folder: Path) -> str:
    return str(stack.json("dataset", "add", str(folder), "--name", "parts")["id"])


def test_chosen_files_are_fetched_and_proven(stack: Machine, dataset: str, tmp_path: Path) -> None:
    stack.polyshare("fetch", dataset, "train", "*.bin", "-o", str(tmp_path))
    there = sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file())
    assert there == ["large.bin", "polyshare.json", "train/a.csv", "train/b.csv"]
    assert "--partial" in stack.polyshare("verify", str(tmp_path), expect=2).stdout
    report = stack.polyshare("verify", str(tmp_path), "--partial").stdout
    assert "3 files" in report
    assert "1 others of the asset were not checked" in report
    assert "no file matches 'nothing'" in stack.polyshare("fetch", dataset, "nothing", "-o", "x", expect=1).stderr


def test_a_renamed_file_is_found_by_its_sha256(stack: Machine, dataset: str, folder: Path, tmp_path: Path) -> None:
    (tmp_path / "mine.csv").write_bytes((folder / "test/c.csv").read_bytes())
    assert "local/parts@1" in stack.polyshare("verify", str(tmp_path / "mine.csv")).stdout


def test_files_are_read_by_ranges(stack: Machine, dataset: str, folder: Path) -> None:
    with stack.client() as client:
        with client.open("local/parts", "large.bin") as file:
            file.seek(-7, os.SEEK_END)
            assert file.read() == b"the end"
            file.seek(SMALLEST_PART - 5)
            assert file.read(10) == (folder / "large.bin").read_bytes()[SMALLEST_PART - 5 : SMALLEST_PART + 5]
        with pytest.raises(Invalid, match="has no file 'other'"):
            client.open("local/parts", "other")


def test_open_file_can_be_read_by_forked_workers(stack: Machine, dataset: str, folder: Path) -> None:
    """As PyTorch's DataLoader does with a file that its dataset has opened."""
    program = """
import multiprocessing, random, sys
from polyshare import Client

def read(seed):
    positions = [random.Random(seed).randrange(len(right) - 100) for _ in range(300)]
    return [at for at in positions if file.seek(at) is None or file.read(100) != right[at : at + 100]]

right = open(sys.argv[1], "rb").read()
file = Client().open("local/parts", "large.bin")
print(multiprocessing.get_context("fork").Pool(4).map(read, range(4)))
"""
    environ = {**stack.environ, "POLYSHARE_CONFIG": str(stack.layout.profile)}
    command = [sys.executable, "-c", program, str(folder / "large.bin")]
    done = subprocess.run(command, env=environ, capture_output=True, text=True, timeout=100, check=False)
    assert done.stdout == "[[], [], [], []]\n", done.stderr


def test_polyshare_paths_work_in_other_tools(stack: Machine, dataset: str) -> None:
    with stack.client() as client:
        fsspec.register_implementation("polyshare", FileSystem, clobber=True)
        options = {"client": client}
        table = pandas.read_csv("polyshare://local/parts@1/train/a.csv", storage_options=options)
        assert table["y"].tolist() == ["train/a.csv"] * 2
        files = fsspec.filesystem("polyshare", client=client)
        assert files.glob("local/parts/t*/*.csv") == [
            "local/parts/test/c.csv", "local/parts/train/a.csv", "local/parts/train/b.csv"
        ]  # fmt: skip
        assert files.info(f"{dataset}/large.bin")["size"] == SMALLEST_PART + 7
        assert files.isdir("local/parts/train")
        assert files.isdir("local/parts")
        assert not files.exists("local/parts/other")
        assert files.cat_file(f"{dataset}/large.bin", start=-7) == b"the end"
        with pytest.raises(PermissionError):
            files.open("local/parts/new", "wb")


def test_an_older_version_is_fetched(stack: Machine, tmp_path: Path) -> None:
    for text in "12":
        (tmp_path / "text").write_text(text)
        stack.polyshare("dataset", "add", str(tmp_path / "text"), "--name", "older")
    for version in "21":  # the newer one is then on the ledger
        stack.polyshare("fetch", f"local/older@{version}", "-o", str(tmp_path / version))
        assert (tmp_path / version / "text").read_text() == version

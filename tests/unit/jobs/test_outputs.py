"""Untrusted outputs: only regular files with a single link are published, and no symbolic link is followed."""

from __future__ import annotations

import os
import socket
from pathlib import Path

import pytest

from polyshare.disk.hashing import hash_file
from polyshare.errors import Invalid
from polyshare.jobs import outputs

MOST = 1024**2


def test_outputs_are_sorted_and_hashed_like_client_files(tmp_path: Path) -> None:
    for name in ("b", "a/x", "a/y", "Z"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    found = outputs.collect(tmp_path, most_bytes=MOST)
    assert [output.path for output in found] == ["Z", "a/x", "a/y", "b"]
    for entry in outputs.manifest(tmp_path, found).entries:
        assert entry.digest == hash_file(tmp_path / entry.path).digest


def make_symlink(path: Path) -> None:
    path.symlink_to("/etc/passwd")


def make_folder_link(path: Path) -> None:
    path.symlink_to("/etc")


def make_hard_link(path: Path) -> None:
    (path.parent / "other").write_text("x")
    os.link(path.parent / "other", path)


def make_fifo(path: Path) -> None:
    os.mkfifo(path)


def make_socket(path: Path) -> None:
    listening = socket.socket(socket.AF_UNIX)
    listening.bind(str(path))
    listening.close()


@pytest.mark.parametrize("make", [make_symlink, make_folder_link, make_hard_link, make_fifo, make_socket])
def test_special_files_and_links_are_refused_by_path(tmp_path: Path, make: object) -> None:
    (tmp_path / "sub").mkdir()
    make(tmp_path / "sub" / "evil")  # type: ignore[operator]
    with pytest.raises(Invalid, match=r"sub/(evil|other)"):
        outputs.collect(tmp_path, most_bytes=MOST)


@pytest.mark.parametrize("name", ["a\nb", "\udcff", "con", "a:b", "polyshare.json", "e\u0301", "A_B", ":" * 255])
def test_non_portable_file_names_are_changed(tmp_path: Path, name: str) -> None:
    (tmp_path / "a_b").write_text("valid")
    (tmp_path / name).write_text("x")
    entries = outputs.manifest(tmp_path, outputs.collect(tmp_path, most_bytes=MOST)).entries
    assert {entry.size: entry.path == "a_b" for entry in entries} == {5: True, 1: False}


def test_size_count_and_depth_are_limited(tmp_path: Path) -> None:
    for i in range(3):
        (tmp_path / str(i)).write_bytes(bytes(10))
    with pytest.raises(Invalid, match="30 bytes"):
        outputs.collect(tmp_path, most_bytes=29)
    with pytest.raises(Invalid, match="more than 2"):
        outputs.collect(tmp_path, most_files=2, most_bytes=MOST)
    tmp_path.joinpath(*["d"] * 40).mkdir(parents=True)
    with pytest.raises(Invalid, match="deep"):
        outputs.collect(tmp_path, most_bytes=MOST)


def test_output_replaced_after_collection_is_refused(tmp_path: Path) -> None:
    (tmp_path / "f").write_text("old")
    found = outputs.collect(tmp_path, most_bytes=MOST)
    (tmp_path / "f").unlink()
    (tmp_path / "f").symlink_to("/etc/hostname")
    with pytest.raises(Invalid, match="'f'"):
        outputs.manifest(tmp_path, found)
    (tmp_path / "f").unlink()
    (tmp_path / "f").write_text("new")
    with pytest.raises(Invalid, match="changed"), outputs.opened(tmp_path, found[0]):
        pass


def test_reports_are_read_only_from_regular_files(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "failure")
    (tmp_path / "link").symlink_to("/etc/hostname")
    (tmp_path / "plain").write_text("x" * 100)
    assert outputs.read_small(tmp_path, "failure") is None
    assert outputs.read_small(tmp_path, "link") is None
    assert outputs.read_small(tmp_path, "none") is None
    assert outputs.read_small(tmp_path, "plain", 10) == b"x" * 10

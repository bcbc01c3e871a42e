"""Untrusted outputs: only regular files are published, and no symbolic link is followed."""

from __future__ import annotations

import os
import socket
from pathlib import Path

import pytest

from polyshare.core.disk.hashing import hash_file
from polyshare.errors import Invalid
from polyshare.runner.jobs import outputs

MOST = 1024**2


def collect(folder, **limits):
    return outputs.survey(folder, **limits).whole("no files")


def test_outputs_are_sorted_and_hashed_like_client_files(tmp_path: Path) -> None:
    for name in ("b", "a/x", "a/y", "Z"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    found = collect(tmp_path, most_bytes=MOST)
    assert [output.path for output in found] == ["Z", "a/x", "a/y", "b"]
    for entry in outputs.manifest(tmp_path, found).entries:
        assert entry.digest == hash_file(tmp_path / entry.path).digest


def make_fifo(path: Path) -> None:
    os.mkfifo(path)


def make_socket(path: Path) -> None:
    listening = socket.socket(socket.AF_UNIX)
    listening.bind(str(path))
    listening.close()


@pytest.mark.parametrize("make", [make_fifo, make_socket])
def test_special_files_are_refused_by_path(tmp_path, make):
    (tmp_path / "sub").mkdir()
    make(tmp_path / "sub" / "evil")
    with pytest.raises(Invalid, match="sub/evil"):
        collect(tmp_path, most_bytes=MOST)


def test_links_inside_the_folder_become_copies(tmp_path):
    (tmp_path / "step:9").mkdir()
    (tmp_path / "step:9" / "w").write_text("9")
    os.link(tmp_path / "step:9" / "w", tmp_path / "hard")
    links = {"last": "step:9/w", "best": "/opt/ml/model/last", "latest": "step:9", "round": "latest/../../model/hard"}
    for name, target in links.items():
        (tmp_path / name).symlink_to(target)
    found = outputs.survey(tmp_path, "/opt/ml/model", "saved/", most_bytes=MOST)
    entries = outputs.manifest(tmp_path, found.files).entries
    names = ["best", "hard", "last", "latest/w", "round", "step_9/w"]
    assert [entry.path for entry in entries] == [f"saved/{name}" for name in names]
    assert {entry.digest for entry in entries} == {hash_file(tmp_path / "hard").digest}
    assert (found.problems, found.lost_links) == ([], [])


def test_links_that_leave_the_folder_are_left_out(tmp_path):
    model, secret = tmp_path / "model", tmp_path / "secret"
    model.mkdir()
    secret.write_text("secret")
    (model / "w").write_text("1")
    os.link(secret, model / "hard")
    links = {"absolute": secret, "up": "../secret", "folder": tmp_path, "via": "folder/secret", "loop": "loop"}
    for name, target in links.items():
        (model / name).symlink_to(target)
    found = outputs.survey(model, "/opt/ml/model", most_bytes=MOST)
    assert ([output.path for output in found.files], found.problems) == (["w"], [])
    assert {lost.split("'")[1] for lost in found.lost_links} == {"hard", *links}


def test_a_copy_that_exceeds_the_limit_does_not_cost_the_files(tmp_path):
    (tmp_path / "w").write_bytes(bytes(10))
    (tmp_path / "a").symlink_to("w")
    found = outputs.survey(tmp_path, most_bytes=15)
    assert [output.path for output in found.whole("none")] == ["w"]
    assert found.lost_links == ["'a' (a copy would exceed the limits)"]


@pytest.mark.parametrize("name", ["a\nb", "\udcff", "con", "a:b", "polyshare.json", "e\u0301", "A_B", ":" * 255])
def test_non_portable_file_names_are_changed(tmp_path: Path, name: str) -> None:
    (tmp_path / "a_b").write_text("valid")
    (tmp_path / name).write_text("x")
    entries = outputs.manifest(tmp_path, collect(tmp_path, most_bytes=MOST)).entries
    assert {entry.size: entry.path == "a_b" for entry in entries} == {5: True, 1: False}


def test_size_count_and_depth_are_limited(tmp_path: Path) -> None:
    for i in range(3):
        (tmp_path / str(i)).write_bytes(bytes(10))
    with pytest.raises(Invalid, match="30 bytes"):
        collect(tmp_path, most_bytes=29)
    with pytest.raises(Invalid, match="more than 2"):
        collect(tmp_path, most_files=2, most_bytes=MOST)
    tmp_path.joinpath(*["d"] * 40).mkdir(parents=True)
    with pytest.raises(Invalid, match="deep"):
        collect(tmp_path, most_bytes=MOST)


def test_output_replaced_after_collection_is_refused(tmp_path: Path) -> None:
    (tmp_path / "f").write_text("old")
    found = collect(tmp_path, most_bytes=MOST)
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

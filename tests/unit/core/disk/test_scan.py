"""Which files of a folder are registered."""

import pytest

from polyshare.core.disk.scan import scan
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid

DATA = ["a.csv", "ck/.metadata", "logs/b.csv", "logs/c.txt", "t.zarr/.zgroup", "t.zarr/x/.zarray"]
HIDDEN = ["._a.csv", ".aws/credentials", ".env", ".git/d.csv", ".git/.zarray", "logs/.env.local", "logs/.labels"]


def make(folder, *paths):
    for path in paths:
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(path)
    return folder


def names(folder, *selection, **options):
    return [name for name, _ in scan(folder, Selection(*selection), **options)[0]]


@pytest.mark.parametrize(
    ("include", "exclude", "expected"),
    [
        ((), (), DATA),
        ([".labels"], (), [*DATA, "logs/.labels"]),
        ([".aws/"], ["logs", "*.zarr"], [".aws/credentials", "a.csv", "ck/.metadata"]),
        (["*.csv"], ["*"], ["a.csv", "logs/b.csv"]),
        (["**/*.csv"], ["*"], ["a.csv", "logs/b.csv"]),
        (["logs/*"], ["*"], ["logs/b.csv", "logs/c.txt"]),
        ((), "./logs/c.txt", [path for path in DATA if path != "logs/c.txt"]),
    ],
)
def test_patterns(tmp_path, include, exclude, expected):
    assert names(make(tmp_path, *DATA, *HIDDEN, "polyshare.json"), include, exclude) == sorted(expected)


def test_names_from_macos(tmp_path):
    assert names(make(tmp_path, "e\u0301te\u0301/cafe\u0301.txt")) == ["été/café.txt"]
    with pytest.raises(Invalid, match="exists twice"):
        scan(make(tmp_path, "été/other"))


def test_an_error_names_a_real_path(tmp_path):
    with pytest.raises(Invalid, match=r"'Acme Inc\./a\.txt'"):
        scan(make(tmp_path, "Acme Inc./a.txt"))


def test_links(tmp_path):
    folder = make(tmp_path, "in/a/x", "in/.env", "out/y") / "in"
    (folder / "b").symlink_to("a")
    (folder / ".venv").symlink_to("/nowhere")
    assert names(folder) == ["a/x", "b/x"]
    for target, followed in (("../out", ["c/y"]), (".env", ["c"]), ("..", None), ("missing", None), ("c", None)):
        (folder / "c").symlink_to(target)
        with pytest.raises(Invalid, match="symbolic link"):
            scan(folder, links=followed is None)
        assert followed is None or names(folder, links=True)[2:] == followed
        assert names(folder, (), ["c"]) == ["a/x", "b/x"]
        (folder / "c").unlink()


def test_links_of_a_hugging_face_cache(tmp_path):
    snapshot = make(tmp_path, "models--a--b/blobs/aa", "token") / "models--a--b/snapshots/1"
    (snapshot / "onnx").mkdir(parents=True)
    (snapshot / "onnx/model.onnx").symlink_to("../../../blobs/aa")
    assert names(snapshot) == ["onnx/model.onnx"]
    (snapshot / "config.json").symlink_to("../../../token")
    with pytest.raises(Invalid, match="--follow-links"):
        scan(snapshot)

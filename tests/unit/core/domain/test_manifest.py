import hashlib
import json

import pytest

from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.domain.manifest import Entry, Manifest, check_path, commitment
from polyshare.errors import Invalid, Mismatch

ONE = digest_bytes(b"1")


def entry(path: str) -> Entry:
    return Entry(path, ONE)


@pytest.mark.parametrize(
    "path",
    ["", "/a", "a/", "a//b", ".", "..", "a/../b", "./a", "a\\b", "a\0b", "a\nb", "con", "CON.txt", "d/LPT1", "a.", "a ",
     "a:b", "a?", "polyshare.json", "Polyshare.JSON", "polyshare.json/x", ".polyshare-partial/x", "e\u0301", "x" * 256,
     "/".join("x" * 250 for _ in range(5)), "a\ud800"],
)  # fmt: skip
def test_non_portable_or_escaping_paths_are_refused(path: str) -> None:
    with pytest.raises(Invalid):
        check_path(path)


@pytest.mark.parametrize("path", ["a", "a/b.c", ".hidden", "données/été.csv", "a b/c d", "日本語", "x/polyshare.json"])
def test_ordinary_paths_are_accepted(path: str) -> None:
    assert check_path(path) == path


@pytest.mark.parametrize(
    ("one", "other"), [("A", "a"), ("straße", "STRASSE"), ("dir/É", "dir/é"), ("a", "A/b"), ("x/y", "X")]
)
def test_paths_that_clash_when_ignoring_case_are_refused(one: str, other: str) -> None:
    with pytest.raises(Invalid):
        Manifest.of([entry(one), entry(other)])


def test_content_root_is_that_of_a_merkle_tree_over_the_sorted_files() -> None:
    listed = [{"path": path, "sha256": ONE.sha256.hex(), "size": 1} for path in ("B", "a", "é", "\U0001f600")]
    one, two, three, four = (
        hashlib.sha256(b"\0" + json.dumps(item, separators=(",", ":"), ensure_ascii=False).encode()).digest()
        for item in listed
    )
    left, right = (hashlib.sha256(b"\1" + a + b).digest() for a, b in ((one, two), (three, four)))
    expected = hashlib.sha256(b"\1" + left + right).digest()
    for order in (("é", "a", "B", "\U0001f600"), ("\U0001f600", "B", "é", "a")):
        assert Manifest.of(entry(path) for path in order).content_root == expected


def test_wrong_part_digests_are_refused() -> None:
    with pytest.raises(Mismatch):
        Entry.from_json({"path": "a", "size": 1, "digest": str(ONE), "parts": ["00" * 32]})


def test_commitment_depends_on_salt_and_root() -> None:
    salt, root = bytes(32), bytes([1] * 32)
    assert commitment(salt, root) == hashlib.sha256(b"polyshare/content/1" + salt + root).digest()
    assert commitment(root, salt) != commitment(salt, root)
    with pytest.raises(Invalid):
        commitment(b"short", root)

import hashlib
import shutil
import signal
import threading
import time
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from polyshare.core.disk import hashing
from polyshare.core.disk.hashing import hash_file, hash_files, sha256_files
from polyshare.core.domain.hashing import (
    LARGEST_FILE,
    MOST_PARTS,
    SMALLEST_PART,
    Digest,
    Hashed,
    digest_bytes,
    part_count,
    part_range,
    part_size,
)
from polyshare.core.domain.tree import root
from polyshare.errors import Invalid, Mismatch


@given(st.integers(min_value=0, max_value=LARGEST_FILE))
def test_parts_cover_any_file_within_the_part_limit(size: int) -> None:
    count = part_count(size)
    assert 1 <= count <= MOST_PARTS
    assert part_size(size) % SMALLEST_PART == 0
    first, last = part_range(size, 1), part_range(size, count)
    assert first[0] == 0
    assert sum(last) == size
    assert count == 1 or (first[1] == part_size(size) and 0 < last[1] <= part_size(size))


def test_part_size_doubles_only_above_ten_thousand_parts() -> None:
    full = SMALLEST_PART * MOST_PARTS
    assert part_size(full) == SMALLEST_PART
    assert part_size(full + 1) == 2 * SMALLEST_PART


def test_digests_are_plain_sha256_and_parts_have_their_own(tmp_path: Path) -> None:
    data = bytes(range(256)) * (SMALLEST_PART // 256)
    (tmp_path / "one").write_bytes(data)
    (tmp_path / "two").write_bytes(data + b"x")
    one, two = hash_files([tmp_path / "one", tmp_path / "two"])
    assert str(one.digest) == "sha256:" + hashlib.sha256(data).hexdigest()
    parts = hashlib.sha256(data).digest(), hashlib.sha256(b"x").digest()
    assert str(two.digest) == "sha256:" + hashlib.sha256(data + b"x").hexdigest()
    assert (one.parts, two.parts) == ((one.digest.sha256,), parts)
    assert two.digest.parts_root == root(parts)
    assert digest_bytes(data + b"x") == two.digest
    assert list(sha256_files([tmp_path / "one", tmp_path / "two"])) == [one.digest.sha256, two.digest.sha256]


@pytest.mark.parametrize(
    "text",
    ["", "sha256:", "sha256:" + "0" * 63, "sha256:" + "G" * 64, "SHA256:" + "0" * 64, "sha256-0:" + "0" * 64,
     "sha256-1:" + "0" * 64, "sha256-2:" + "0" * 64, "md5:" + "0" * 64, "sha256:" + "0" * 64 + "\n"],
)  # fmt: skip
def test_invalid_digests_are_refused(text: str) -> None:
    with pytest.raises(Invalid):
        Digest.parse(text, 10)


def test_digests_round_trip() -> None:
    digest = digest_bytes(b"polyshare")
    assert Digest.parse(str(digest), 9) == digest


def test_part_digests_must_match_the_file_digest() -> None:
    parts = [bytes(32), bytes([1] * 32)]
    digest = Hashed.of(SMALLEST_PART + 1, bytes(32), parts).digest
    digest.check_parts(parts)
    for wrong in (parts[::-1], parts[:1]):
        with pytest.raises(Mismatch):
            digest.check_parts(wrong)


def many(folder: Path, count: int) -> list[Path]:
    paths = [folder / f"{number}\n" for number in range(count)]
    for number, path in enumerate(paths):
        path.write_bytes(str(number).encode() * (number % 500))
    return paths


@pytest.mark.parametrize("count", [500, 3000])
def test_many_files_are_hashed_in_order_and_counted_once(tmp_path: Path, count: int) -> None:
    paths = many(tmp_path, count)
    counted: list[int] = []
    hashed = list(hash_files(paths, on_bytes=counted.append))
    assert [h.digest for h in hashed] == [digest_bytes(p.read_bytes()) for p in paths]
    assert list(sha256_files(paths)) == [h.digest.sha256 for h in hashed]
    assert sum(counted) == sum(p.stat().st_size for p in paths)


def test_file_deleted_during_hashing_is_named(tmp_path: Path) -> None:
    paths = many(tmp_path, 3000)
    sizes = [path.stat().st_size for path in paths]
    paths[-1].unlink()
    with pytest.raises(FileNotFoundError, match="2999"):
        list(hash_files(paths, sizes, workers=2))


def test_file_larger_than_expected_is_hashed_whole(tmp_path: Path) -> None:
    paths = many(tmp_path, 3000)
    paths[-1].write_bytes(bytes(SMALLEST_PART + 1))
    *_, last = hash_files(paths, [1] * len(paths), workers=2)
    assert last == hash_file(paths[-1])


@pytest.mark.parametrize("size", [100_000, SMALLEST_PART + 1])  # smaller files are read at once
def test_file_changed_during_hashing_is_refused(tmp_path: Path, size: int) -> None:
    path = tmp_path / "growing"
    path.write_bytes(b"1" * size)

    def grow(_: int) -> None:
        with path.open("ab") as file:
            file.write(b"2")

    with pytest.raises(Mismatch, match="growing changed"):
        hash_file(path, on_bytes=grow)


def test_file_replaced_during_hashing_is_refused(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path, other = tmp_path / "replaced", tmp_path / "other"
    path.write_bytes(b"1" * (SMALLEST_PART + 1))
    shutil.copy2(path, other)
    opened = hashing._opened
    before = [lambda: None, lambda: other.replace(path)]  # a large file is opened twice

    def replacing(name: Path) -> Any:
        before.pop(0)()
        return opened(name)

    monkeypatch.setattr(hashing, "_opened", replacing)
    with pytest.raises(Mismatch, match="replaced changed"):
        hash_file(path)


def test_hashing_stops_soon_when_it_is_interrupted(tmp_path: Path) -> None:
    path = tmp_path / "large"
    with path.open("wb") as file:
        file.truncate(20 * SMALLEST_PART)
    counted: list[int] = []
    once = iter([signal.SIGINT])

    def count(size: int) -> None:
        counted.append(size)
        for number in once:
            signal.pthread_kill(threading.get_ident(), number)  # the system can choose any thread
        time.sleep(0.2)  # on a busy machine, the main thread may handle the signal late

    with pytest.raises(KeyboardInterrupt):
        hash_file(path, on_bytes=count)
    assert sum(counted) < SMALLEST_PART

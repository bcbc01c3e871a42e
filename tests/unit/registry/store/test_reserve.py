"""The reserve outlasts other writers, and is released when they have stopped."""

import shutil
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.machines.small_disk import fill, mounted
from harness.worlds.world import ManualClock
from polyshare.registry.store.disk import free_bytes
from polyshare.registry.store.guard import Guard
from polyshare.registry.store.inbox_gate import InboxGate
from polyshare.registry.store.keys import StaticCredentials
from polyshare.registry.store.reserve import Reserve, Space
from polyshare.registry.store.sign import UrlSigner

MIB = 2**20


class Watched:
    """A guard whose store is down: the reserve must not depend on it."""

    def __init__(self, folder):
        self.folder, self.clock, self.reserve = folder, ManualClock(), Reserve(folder)
        gate = InboxGate(UrlSigner("http://127.0.0.1:9", "us-east-1", StaticCredentials("a", "b")), "inbox")
        self.guard = Guard(self.reserve, gate, lambda text: None, self.clock.now)

    def after(self, seconds):
        self.clock.time += seconds
        self.guard.look()
        return Space.of(self.folder)


@pytest.fixture
def disk(tmp_path):
    with mounted(tmp_path / "disk", 200) as folder:
        yield Watched(folder)


def test_uploads_get_the_same_room_with_and_without_the_file(disk):
    before = free_bytes(str(disk.folder))
    space = disk.after(1)
    assert (space.held, space.for_uploads) == (98 * MIB, before)
    assert before == 84 * MIB


def test_reserve_is_kept_from_a_program_that_is_still_writing(disk):
    whole = disk.after(1).held
    for left in (8, 6, 4, 2, 0):
        fill(disk.folder / "other", leave=left * MIB)
        assert disk.after(1).held == whole
    assert disk.after(1).free == 18 * MIB
    assert not disk.guard.store_needs_restart.is_set()
    assert disk.after(1).for_uploads == 0
    assert disk.guard.store_needs_restart.is_set()

    fill(disk.folder / "other")  # it tries again, so the next release takes longer
    assert [disk.after(1).free for _ in range(3)] == [0, 0, 18 * MIB]
    (disk.folder / "other").unlink()
    assert disk.after(1).held == whole


def test_vacuum_borrows_room_for_the_largest_volume_on_a_full_disk(disk):
    (disk.folder / "blobs_1.dat").write_bytes(bytes(70 * MIB))
    disk.after(1)
    fill(disk.folder / "other")
    with disk.reserve.lend(70 * MIB):
        assert disk.after(1).free == 88 * MIB
    assert shutil.disk_usage(disk.folder).free == 18 * MIB


def test_sparse_copy_of_the_file_is_allocated_again(disk):
    with (disk.folder / "reserve").open("wb") as file:
        file.truncate(98 * MIB)
    assert disk.after(1).free == 102 * MIB


def test_room_for_uploads_stays_the_same_while_the_file_grows(disk):
    measured = [free_bytes(str(disk.folder))]
    with ThreadPoolExecutor(1) as pool:
        refill = pool.submit(disk.reserve.refill)
        while not refill.done():
            measured.append(free_bytes(str(disk.folder)))
        refill.result()
    assert max(measured) - min(measured) < 20 * MIB


def test_registries_that_share_a_disk_with_room_take_little_of_it(tmp_path):
    with mounted(tmp_path / "disk", 6 * 1024) as disk:
        for name in ("first", "second", "third"):
            (disk / name).mkdir()
            Watched(disk / name).after(1)
        assert shutil.disk_usage(disk).used == 3 * 32 * MIB

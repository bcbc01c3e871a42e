"""A fetched folder can't drop the changes of a newer version."""

import shutil

import pytest

from harness.samples.folders import write
from harness.worlds.world import BOB, Files
from polyshare.core.disk import packs
from polyshare.errors import Conflict


@pytest.fixture
def folder(alice, tmp_path):
    """An edited copy of version 1."""
    alice.add_dataset(write(tmp_path / "first", {"a.csv": "1"}), name="data")
    return write(alice.fetch("acme/data", tmp_path / "mine").folder, {"a.csv": "mine"})


@pytest.mark.parametrize("withdrawal", ["revoke", "erase"])
def test_a_withdrawn_version_does_not_count_and_hides_no_earlier_one(server, alice, folder, withdrawal):
    def withdraw(version):
        body = {"reason": "wrong"} if withdrawal == "revoke" else {"confirm": version.id}
        server.world.govern(withdrawal, version.id, body)

    second, third = (server.world.dataset({"a.csv": rows}, name="data") for rows in (b"2", b"3"))
    withdraw(third)
    with pytest.raises(Conflict, match="newer acme/data@2"):
        alice.add_dataset(folder)
    withdraw(second)
    assert alice.add_dataset(folder).version == 4


def test_an_interrupted_registration_can_be_repeated(alice, folder, tmp_path):
    write(folder, {f"{number}.txt": str(number) for number in range(packs.FEWEST)})
    not_advanced = shutil.copytree(folder, tmp_path / "interrupted")
    alice.add_dataset(folder)
    assert alice.add_dataset(not_advanced).version == 3


def test_a_folder_can_get_another_name(server, alice, folder):
    server.world.dataset({"a.csv": b"2"}, name="data")
    assert alice.add_dataset(folder, name="fork").version == 1


def test_of_two_uploads_with_one_base_only_the_first_is_registered(server):
    world = server.world
    common = {"name": "data", "based_on": world.dataset(name="data").id}
    files = Files({"a.csv": b"slow"})
    slow = world.post("register_dataset", "/", {"files": files.listed(), **common})
    world.dataset({"a.csv": b"fast"}, BOB, **common)
    world.upload("register_dataset", slow, files)
    with pytest.raises(Conflict, match="has a newer version by now"):
        world.post("register_dataset", f"/{slow.id}/confirm", {})
    late = {"files": Files({"a.csv": b"late"}).listed(inline=True), **common}
    assert server.call("register_dataset", "POST", "/", late).status == 409


def test_a_base_that_the_registry_lacks_is_compared_by_its_time(server):
    world = server.world
    world.dataset(name="data")
    world.clock.time += 1
    lost = world.ports.new_id()
    world.clock.time += 1
    assert world.dataset({"a.csv": b"2"}, name="data", based_on=lost).version == 2
    with pytest.raises(Conflict, match="newer acme/data@2"):
        world.dataset({"a.csv": b"3"}, name="data", based_on=lost)

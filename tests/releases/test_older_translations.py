"""An upgrade gives no translation another reader, deletes no file, and keeps the translation that an alias serves."""

import os
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from harness.machines import releases
from harness.worlds.world import ADMIN, ALICE, World, listed_for, rebuilt
from polyshare.errors import Erased
from polyshare.registry.catalogue.migrate import upgrade
from polyshare.registry.operations.reading.status import status
from polyshare.registry.ports import Bucket
from polyshare.stack.doctor.machine import older_translations

pytestmark = pytest.mark.slow

MEMBERS = {"alice", "bob", "rita", "ada"}
ALL = {*MEMBERS, "carol", "dave", "anybody"}


def advice(world):
    with world.catalogue.reading() as connection:
        return {one.found[:36]: one.advice.partition("polyshare ")[2] for one in older_translations(connection)}


def upgraded_world(number, program, folder):
    """The ids that a program has registered with the release of this format, and its world after an upgrade."""
    database = f"sqlite:///{folder}/db"
    command = [sys.executable, Path(__file__).with_name("programs") / program, database]
    subprocess.run(command, env=os.environ | releases.environ(releases.RELEASES[number]), cwd=folder, check=True)
    ids, objects = pickle.loads((folder / "stored").read_bytes())
    upgrade(database)
    world = World(seed="later", settings={"database": database})
    for bucket, key, data in objects:
        world.store.put(Bucket(bucket), key, data)
    return ids, world


@pytest.mark.parametrize("is_recalled", [False, True])
def test_alias_with_a_requirement_keeps_its_translation(is_recalled, tmp_path):
    (model, served), world = upgraded_world(4, "fill_requirement.py", tmp_path)
    assert status(world.ports, ALICE, model).translation == served
    if is_recalled:
        world.govern("revoke", served, {"reason": "wrong"}, ADMIN)
    else:
        newer = world.post("translate", "/", {"model": model, "opset": 14}, ADMIN)
        world.settle()
        assert status(world.ports, ADMIN, newer.id).state == "translated"
    assert status(rebuilt(world).ports, ALICE, model).translation == served


@pytest.mark.parametrize("from_journal", [False, True])
def test_owner_decides(from_journal, tmp_path):
    ids, world = upgraded_world(2, "fill_translations.py", tmp_path)
    onnx = {case: translation for case, (_, translation) in ids.items()}
    blobs = len(list(world.store.list(Bucket.BLOBS)))
    if from_journal:
        rebuilt(world)
    world.sweep()

    expected = dict.fromkeys(onnx, MEMBERS) | {"narrowed": {"alice"}, "published": ALL, "erased": {"alice"}}
    assert {case: listed_for(world, one) for case, one in onnx.items()} == expected
    assert world.get("fetch_asset", f"/{onnx['revoked']}").revoked.reason == "backdoor"
    with pytest.raises(Erased):
        world.get("fetch_asset", f"/{onnx['erased']}")
    assert len(list(world.store.list(Bucket.BLOBS))) == blobs
    assert advice(world).keys() == {onnx[case] for case in ("narrowed", "widened", "shared", "erased")}

    for action, asset, *value in map(str.split, advice(world).values()):
        world.govern(action, asset, {"visibility": value[0]} if value else {"confirm": asset})
    assert len(list(world.store.list(Bucket.BLOBS))) < blobs
    assert advice(world) == advice(rebuilt(world)) == {}
    expected |= {"widened": ALL, "shared": MEMBERS | {"carol"}}
    assert {case: listed_for(world, one) for case, one in onnx.items()} == expected

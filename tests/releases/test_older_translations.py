"""Translations of format 2 follow their models, but an upgrade adds no reader and deletes no file."""

import os
import pickle
import subprocess
import sys
from pathlib import Path

import pytest

from harness.machines import releases
from harness.worlds.world import World, listed_for, rebuilt
from polyshare.catalogue.migrate import upgrade
from polyshare.errors import Erased
from polyshare.ports import Bucket
from polyshare.stack.doctor.machine import older_translations

MEMBERS = {"alice", "bob", "rita", "ada"}
ALL = {*MEMBERS, "carol", "dave", "anybody"}


def advice(world):
    with world.catalogue.reading() as connection:
        return {one.found[:36]: one.advice.partition("polyshare ")[2] for one in older_translations(connection)}


@pytest.mark.slow
@pytest.mark.parametrize("from_journal", [False, True])
def test_owner_decides(from_journal, tmp_path):
    database, program = f"sqlite:///{tmp_path}/db", Path(__file__).with_name("programs") / "fill_translations.py"
    environ = os.environ | releases.environ(releases.RELEASES[2])
    subprocess.run([sys.executable, program, database], env=environ, cwd=tmp_path, check=True)
    ids, objects = pickle.loads((tmp_path / "stored").read_bytes())
    onnx = {case: translation for case, (_, translation) in ids.items()}
    upgrade(database)
    world = World(seed="later", settings={"database": database})
    for one in objects:
        world.store.put(*one)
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

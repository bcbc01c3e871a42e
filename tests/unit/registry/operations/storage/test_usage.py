"""The usage adds up to what the store has, and names only what the caller may know."""

import pytest

from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, READER, Files, World
from polyshare.core.api import NameUsage
from polyshare.errors import Forbidden
from polyshare.registry.operations.storage.usage import operator_usage
from polyshare.registry.ports import Bucket


@pytest.fixture
def world(database):
    world = World(settings={"database": database, "quota": "1M"})
    world.dataset({"a": bytes(100)}, name="digits")
    world.dataset({"a": bytes(100), "b": bytes(20)}, name="digits")
    world.dataset({"copy": bytes(100), "c": bytes(3)}, name="copy")
    world.dataset({"a": bytes(100), "d": bytes(4000)}, BOB, name="secret", visibility="private")
    world.dataset({"e": bytes(5)})
    world.dataset({"a": bytes(100)}, CAROL, name="theirs", visibility="public")
    world.post("register_dataset", "/", {"name": "digits", "files": Files({"f": bytes(7)}).listed()})
    return world


def test_publisher_sees_the_total_and_the_readable_names(world):
    (found,) = world.get("catalogue", "/usage", ALICE).organisations
    assert (found.bytes, found.uploading_bytes, found.unlisted_bytes, found.quota_bytes) == (4128, 7, 4000, 2**20)
    assert found.names == [NameUsage("digits", 2, 120, 7), NameUsage(None, 1, 5, 0), NameUsage("copy", 1, 3, 0)]
    for caller, path in ((READER, "/usage"), (CAROL, "/usage?organisation=acme")):
        with pytest.raises(Forbidden):
            world.get("catalogue", path, caller)


def test_admin_and_operator_see_all_and_translations_count_for_their_model(world):
    world.model("acme/digits", name="forest", parameters={"framework": "scikit-learn"})
    world.settle()
    acme, other = operator_usage(world.ports).organisations
    assert world.get("catalogue", "/usage", ADMIN).organisations == [acme]
    assert (other.organisation, other.bytes, acme.unlisted_bytes) == ("other", 100, 0)
    assert acme.bytes == sum(item.size for item in world.store.list(Bucket.BLOBS, "acme/"))
    assert {one.name: one.bytes for one in acme.names} == {
        "secret": 4000, "digits": 120, None: 5, "copy": 3, "forest": acme.bytes - 4128
    }  # fmt: skip

"""A partner repeats or resumes another organisation's training."""

from dataclasses import replace

import pytest

from harness.samples.folders import read, write
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import CAROL, IMAGE
from harness.worlds.world_server import serving
from polyshare import Client
from polyshare.errors import Invalid

SOURCES = {
    "one file": {"train.py": "print()"},
    "packs": {"train.py": "print()", **{f"lib/m{at}.py": f"x = {at}" for at in range(1100)}},
}


def partner_of(server):
    return Client(replace(server.profile(CAROL), organisation="other"))


@pytest.fixture
def server(tmp_path):
    with serving(tmp_path) as found:
        found.world.dataset(name="rows", visibility="public")
        yield found


@pytest.mark.parametrize(
    ("source", "is_public", "options"),
    [("one file", True, {"organisation": "other"}), ("one file", False, {"name": "other/m"}), ("packs", True, {})],
)
def test_copy_belongs_to_the_partner_and_outlasts_the_original(server, tmp_path, source, is_public, options):
    world, code = server.world, write(tmp_path / "code", SOURCES[source])
    inputs = {"python-packages": world.dataset({"a-1-py3-none-any.whl": b"a"}, visibility="public").id}
    with server.client() as owner, partner_of(server) as partner:
        original = owner.add_model(dataset="acme/rows", image=IMAGE, source=code, name="m", inputs=inputs)
        if is_public:
            world.govern("visibility", original.id, {"visibility": "public"})
        else:
            world.govern("share", original.id, {"organisation": "other"})
        copy = partner.add_model(like=original.id, **options)
        assert (copy.organisation, copy.name) == ("other", "m")
        assert partner.document(copy.id).source == owner.document(original.id).source
        world.settle()
        world.govern("erase", original.id, {"confirm": original.id})
        world.settle(sweeps=30)
        partner.fetch(partner.document(copy.id), tmp_path / "copy", part="source")
    assert read(tmp_path / "copy") == SOURCES[source]
    assert {key.split("/")[0] for key, data in server.blobs().items() if b"print()" in data} == {"other"}


def test_partner_replaces_the_packages_that_it_cannot_read(server, tmp_path):
    world = server.world
    wheels = world.dataset({"a-1-py3-none-any.whl": b"a"}).id
    inputs = {"python-packages": wheels}
    original = world.model(
        "acme/rows", source={"train.py": b""}, inputs=inputs, image="uv:sklearn", visibility="public"
    )
    with partner_of(server) as partner:
        with pytest.raises(Invalid, match=r"can't read the packages.*--requirements"):
            partner.add_model(like=original.id)
        copy = partner.add_model(like=original.id, requirements=write(tmp_path, {"r.txt": ""}) / "r.txt")
        assert "python-packages" not in partner.document(copy.id).request.request["inputs"]


def test_resume_says_when_the_dataset_differs(server):
    world = server.world
    first = world.model("acme/rows").id
    ManualJob(world).complete({"m": b"1"}, {"saved/checkpoints/step": b"1"})
    other = world.dataset({"a.csv": b"5,6"}).id
    with server.client() as client:
        assert client.add_model(resume=first).warnings == []
        assert "the input 'dataset' differs" in client.add_model(dataset=other, resume=first).warnings[0]

"""A translation's request can describe its model, and its job gets the parts of the model's training."""

import json

import pytest

from harness.worlds.world import ALICE, BOB, CAROL
from harness.worlds.world_server import serving
from polyshare.errors import Invalid, NotFound
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.operations.jobs.requests import begin
from polyshare.registry.operations.reading.status import status

TORCH = {"framework": "pytorch", "model": "model.bin", "source": "train.py", "class": "Net"}
CODE = {"train.py": b"class Net: pass"}


def trained(world, **options):
    model = world.model(world.dataset().id, **{"image": "uv:torch", "source": CODE, "translate": False, **options})
    world.settle()
    return model.id


def job_of(world, model, **options):
    world.post("translate", "/", {"model": model, "signature": TORCH, **options})
    while world.deliver():
        pass
    (job,) = world.runner.queue.values()
    return begin(world.ports, job.id, job.token, job.attempt)


@pytest.mark.parametrize(
    ("options", "kind"), [({}, "observed program"), ({"observe": False}, "program"), ({"source": None}, "trainer")]
)
def test_job_gets_the_signature_the_source_and_the_packages(world, options, kind):
    inputs = {"python-packages": world.dataset({"a-1-py3-none-any.whl": b"1"}).id, "base": world.imported().id}
    job = job_of(world, trained(world, inputs=inputs, **options))
    assert job.environment.startswith("uv:translator-torch@")
    assert job.translate == {"opset": 20, "signature": TORCH, "trained_by": kind, "packages_last": True}
    assert job.channels.keys() - {"code"} == {"model", "train", "test", "python-packages"}
    assert ("code" in job.channels) == (kind != "trainer")


def test_signature_decides_reuse_and_its_translation_stands_for_the_model(tmp_path):
    with serving(tmp_path) as server:
        model, client = trained(server.world), server.client()
        first = client.translate(model, signature=TORCH)
        for encoding in ("utf-8-sig", "utf-16"):
            (tmp_path / "s.json").write_text(json.dumps(TORCH, sort_keys=True), encoding)
            assert client.translate(model, signature=tmp_path / "s.json").id == first.id
        server.world.settle()
        second = client.translate(model, signature=TORCH | {"arguments": {"rate": 1.0, "name": "é"}})
        server.world.settle()
        assert client.translation(model).id == second.id != first.id


@pytest.mark.parametrize(
    ("signature", "reason"),
    [
        ({"inputs": "x"}, "Expected `array`"),
        ({"framework": "caffe"}, "unsupported framework"),
        ({"model": "absent.pt"}, "which is not there"),
        ({"seed": 2**60}, "safe integer"),
        ({"bound": 1e20}, "safe integer"),
        ({"class": "\0"}, "NUL"),
        ({"classes": ["x" * 2**19]}, "is over"),
        ({"a": json.loads("[" * 30 + "]" * 30)}, "nests"),
    ],
)
def test_invalid_signature_is_refused_at_once(world, signature, reason):
    with pytest.raises(Invalid, match=reason):
        world.post("translate", "/", {"model": world.imported().id, "signature": signature})


@pytest.mark.parametrize(("visibility", "outsider"), [("private", BOB), ("organisation", CAROL)])
def test_base_of_an_adapter_reaches_only_its_own_readers(world, visibility, outsider):
    base = world.imported(visibility=visibility).id
    model = trained(world, inputs={"pretrained_model": base})
    with world.catalogue.transaction() as connection:  # the fake runner always writes the same files
        description = files.update().where(files.c.asset == model, files.c.path == "signature.json")
        connection.execute(description.values(path="out/adapter_config.json"))
    job = job_of(world, model)
    assert job.bases == {"base-0": "pretrained_model"}
    assert "base-0" in job.channels
    world.govern("visibility", model, {"visibility": "public"})
    assert status(world.ports, ALICE, model).translation == job.asset
    assert status(world.ports, ALICE, base).translation is None
    with pytest.raises(NotFound):
        status(world.ports, outsider, job.asset)
    by_colleague = world.post("translate", "/", {"model": model, "signature": TORCH}, BOB)
    assert ("bases" in world.row(assets, by_colleague.id).request) == (outsider != BOB)

"""An environment of an earlier release can be used by its digest in organisations that have used it."""

from __future__ import annotations

import json
from http.server import BaseHTTPRequestHandler

import pytest
import sqlalchemy as sa

from harness.paths import ROOT
from harness.servers.http_server import listening
from harness.worlds.world import ALICE, CAROL, World
from polyshare.core.domain.assets import Kind
from polyshare.errors import Conflict, Invalid, Mismatch, NotFound
from polyshare.registry.catalogue.tables import assets, stages
from polyshare.registry.operations.registration import definitions
from polyshare.registry.operations.registration.environments import pin
from polyshare.registry.operations.registration.reserve import reserve
from polyshare.runner.sandbox import sources
from polyshare.runner.sandbox.definitions import files_digest
from polyshare.runner.sandbox.environment import resolve_environment

EARLIER = "uv:sklearn@sha256:" + "0" * 64


def test_organisation_can_pin_an_environment_that_it_used_before() -> None:
    world = World(seed="environments")
    model = world.model(world.dataset().id)
    with pytest.raises(NotFound, match="it has uv:sklearn"):
        pin(world.ports, ALICE, EARLIER)
    with world.ports.catalogue.transaction() as connection:  # as if written by an earlier release
        connection.execute(
            assets.update().where(assets.c.id == model.id).values(request={"environment": EARLIER, "inputs": {}})
        )
    assert pin(world.ports, ALICE, EARLIER) == EARLIER
    assert pin(world.ports, ALICE, "uv:sklearn") == resolve_environment("uv:sklearn")
    with pytest.raises(NotFound):
        pin(world.ports, CAROL, EARLIER)


def test_reserved_model_can_pin_the_environment_of_its_reservation() -> None:
    world = World(seed="reserved environments")
    details = {"dataset": world.dataset().id, "image": EARLIER}  # as if reserved before an upgrade
    reserve(world.ports, ALICE, Kind.MODEL, "acme", details, {})
    assert pin(world.ports, ALICE, EARLIER) == EARLIER
    with pytest.raises(NotFound):
        pin(world.ports, CAROL, EARLIER)


@pytest.fixture
def images():
    """The prefix of a registry's images, and its answers by environment: 404 unless given."""
    answers = {}

    class Handler(BaseHTTPRequestHandler):
        def do_HEAD(self):
            self.send_response(answers.get(self.path.split("/")[2].removeprefix("env-"), 404))
            self.end_headers()

    with listening(Handler) as url:
        yield f"{url.removeprefix('http://')}/env-", answers


def on_cluster(prefix):
    registries = f"http://{prefix.partition('/')[0]}"
    return World("cluster", {"runner": "argo", "runner_images": prefix, "registries": registries})


def test_a_cluster_refuses_an_environment_until_its_image_is_pushed(images):
    prefix, answers = images
    world = on_cluster(prefix)
    with pytest.raises(Conflict, match="this cluster has no image of uv:jax") as refusal:
        world.model(world.dataset().id, image="uv:jax")
    build = "infra/images/build.sh"
    assert refusal.value.message.endswith(f"`{build} uv:jax {prefix} && {build} uv:translator-jax {prefix}`")
    answers["jax"] = 200
    assert pin(world.ports, ALICE, "uv:jax") == resolve_environment("uv:jax")


@pytest.mark.parametrize("status", [401, 403, 500])
def test_a_registry_that_only_nodes_can_read_refuses_nothing(images, status):
    prefix, answers = images
    answers["jax"] = status
    assert pin(on_cluster(prefix).ports, ALICE, "uv:jax") == resolve_environment("uv:jax")


@pytest.mark.parametrize(("present", "missing"), [("gate", "translator-sklearn"), ("translator-sklearn", "gate")])
def test_a_model_says_why_a_cluster_cannot_translate_it(images, present, missing):
    prefix, answers = images
    answers |= {"sklearn": 200, present: 200}
    world = on_cluster(prefix)
    model = world.model(world.dataset().id, image="uv:sklearn", parameters={"framework": "sklearn"})
    world.settle()
    (stage,) = world.rows(sa.select(stages).where(stages.c.asset == model.id, stages.c.stage == "not translated"))
    assert stage.detail.endswith(f"`infra/images/build.sh uv:{missing} {prefix}`")


def test_environment_of_a_release_is_accepted_but_no_other_digest():
    """`like` names it, also if the earlier training is another organisation's."""
    world = World()
    dataset = world.dataset().id
    released = json.loads((ROOT / "shared/polyshare/runner/sandbox/released.json").read_bytes())["0.3.0"]
    sklearn = next(one for one in released if one.startswith("uv:sklearn@"))
    model = world.model(dataset, image=sklearn)
    assert world.get("fetch_asset", f"/{model.id}").request.request["environment"] == sklearn
    with pytest.raises(NotFound, match="not in this installation"):
        world.model(dataset, image="uv:sklearn@sha256:" + "0" * 64)


def test_definitions_are_served_to_readers_and_taken_from_an_earlier_cache(tmp_path) -> None:
    world = World(seed="definitions")
    model = world.model(world.dataset().id, image="uv:sklearn")
    ((reference, files),) = definitions.definitions(world.ports, ALICE, model.id).environments.items()
    sources.check(reference, files)
    with pytest.raises(NotFound):
        definitions.definitions(world.ports, CAROL, model.id)

    files = {"requirements.txt": "", "train.py": "pass"}
    reference = pinned(files)
    with world.ports.catalogue.transaction() as connection:  # as if written by an earlier release
        request = {"schema": "polyshare/training/1", "environment": reference}
        connection.execute(assets.update().where(assets.c.id == model.id).values(request=request))
    assert definitions.definitions(world.ports, ALICE, model.id).environments == {}
    sources.keep(tmp_path, reference, files)
    definitions.keep_environments_from(world.ports, tmp_path)
    assert definitions.definitions(world.ports, ALICE, model.id).environments == {reference: files}


def pinned(files):
    return "uv:own@sha256:" + files_digest((path, files[path].encode()) for path in sorted(files)).hex()


@pytest.mark.parametrize("path", ["../outside.py", "polyshare/../../outside.py", "/outside.py", "uv.toml"])
def test_definition_with_other_files_is_not_kept(tmp_path, path) -> None:
    files = {"requirements.txt": "", path: ""}
    for reference in (pinned(files), pinned({"requirements.txt": ""})):
        with pytest.raises((Mismatch, Invalid)):
            sources.keep(tmp_path / "cache", reference, files)
    assert list(tmp_path.iterdir()) == []

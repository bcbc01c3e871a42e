"""Jobs read with their requester's current permissions, and results reveal nothing about private inputs."""

from __future__ import annotations

import json
from dataclasses import replace

import msgspec
import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, ALICE, ANONYMOUS, World
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.hashing import digest_bytes
from polyshare.errors import Forbidden, NotFound
from polyshare.registry.catalogue.tables import jobs
from polyshare.registry.operations.jobs.requests import begin
from polyshare.registry.operations.reading.fetch_asset import document
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.rebuild import rebuild

OWNER = Caller("olga", {"other": Role.PUBLISHER})
FRAMEWORK = {"framework": "scikit-learn"}  # the framework used to translate the fake runner's models
SECRET = {"train/names-of-patients.csv": b"1,2\n", "test/b.csv": b"3,4\n"}


@pytest.fixture
def world() -> World:
    return World(seed="access")


@pytest.fixture
def shared(world: World) -> str:
    """A private dataset of another organisation, shared with acme."""
    dataset = world.dataset(SECRET, OWNER, name="patients", visibility="private")
    world.govern("share", dataset.id, {"organisation": "acme"}, OWNER)
    world.settle()
    return dataset.id


def unshare(world: World, dataset: str) -> None:
    world.govern("unshare", dataset, {"organisation": "acme"}, OWNER)


def inputs(world: World, translation: str) -> set[str]:
    return set(document(world.ports, ALICE, translation).request.request["inputs"])  # type: ignore[union-attr]


def test_translation_needs_its_requesters_access_to_test_data(world: World, shared: str) -> None:
    model = world.model(shared, translate=False, parameters=FRAMEWORK)
    world.settle()
    unshare(world, shared)
    translation = world.post("translate", "/", {"model": model.id})
    assert inputs(world, translation.id) == {"model"}
    world.govern("share", shared, {"organisation": "acme"}, OWNER)
    again = world.post("translate", "/", {"model": model.id})
    assert inputs(world, again.id) == {"model", "dataset"}
    unshare(world, shared)
    assert world.post("translate", "/", {"model": model.id}).id in (translation.id, again.id)


def test_waiting_job_does_not_start_after_access_is_revoked(world: World, shared: str) -> None:
    model = world.model(shared)
    unshare(world, shared)
    world.settle(sweeps=1)
    found = status(world.ports, ALICE, model.id)
    assert found.state == "failed"
    assert found.reason == f"alice can no longer read {shared}, an input of this job"


def test_submitted_job_gets_no_input_after_access_is_revoked(world: World, shared: str) -> None:
    model = world.model(shared)
    world.deliver()
    assert world.runner.queue
    unshare(world, shared)
    world.settle(sweeps=2)
    assert "can no longer read" in (status(world.ports, ALICE, model.id).reason or "")


def test_job_uses_its_requesters_access_from_another_organisation(world: World) -> None:
    both = Caller("alice", {"acme": Role.PUBLISHER, "other": Role.READER})
    dataset = world.dataset(SECRET, OWNER)  # member of the organisation `other`
    model = world.model(dataset.id, both, organisation="acme", parameters=FRAMEWORK)
    world.settle()
    assert status(world.ports, both, model.id).state == "trained"
    translation = status(world.ports, both, model.id).translation
    assert translation
    assert inputs(world, translation) == {"model", "dataset"}
    world.lose_database()
    rebuild(world.ports)
    assert {tuple(row.organisations) for row in world.rows(sa.select(jobs))} == {("acme", "other")}


def test_job_reads_are_in_the_audit_log(world: World, shared: str) -> None:
    model = world.model(shared, translate=False)
    world.deliver()
    for job in world.runner.queue.values():  # on a cluster, two steps begin it
        begin(world.ports, job.id, job.token, job.attempt)
    world.settle()
    log = world.get("govern", "/audit", replace(ADMIN, organisations={"other": Role.ADMIN})).entries
    (read,) = (entry for entry in log if entry.action == "read")
    assert (read.subject, read.asset, read.detail["for"]) == ("alice", shared, model.id)


def test_public_model_document_reveals_nothing_of_a_private_dataset(world: World, shared: str) -> None:
    root = document(world.ports, OWNER, shared).content.root  # type: ignore[union-attr]
    model = world.model(shared, visibility="public", parameters=FRAMEWORK)
    world.settle()
    translation = status(world.ports, ALICE, model.id).translation
    assert translation
    for asset in (model.id, translation):
        shown = json.dumps(msgspec.to_builtins(document(world.ports, ANONYMOUS, asset)))
        for secret in (shared, root, *SECRET, *(path.partition("/")[2] for path in SECRET)):
            assert secret not in shown
        for data in SECRET.values():
            assert digest_bytes(data).sha256.hex() not in shown


def test_demoted_publisher_cannot_finish_an_upload(world: World) -> None:
    body = {"files": [{"path": "a", "size": 1, "digest": str(digest_bytes(b"a"))}]}
    upload = world.post("register_dataset", "/", body).id
    demoted, gone = Caller("alice", {"acme": Role.READER}), Caller("alice", {"other": Role.ADMIN})
    for path, body in (
        (f"/{upload}/confirm", {}),
        (f"/{upload}/urls", {"parts": [{"path": "a", "sha256": "0" * 64}]}),
    ):
        with pytest.raises(Forbidden, match="publisher"):
            world.post("register_dataset", path, body, demoted)
        with pytest.raises(NotFound):
            world.post("register_dataset", path, body, gone)

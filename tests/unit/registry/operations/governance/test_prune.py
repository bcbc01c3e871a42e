"""Pruning erases old versions, but none that somebody needs."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import pytest
import sqlalchemy as sa
from msgspec.structs import replace

from harness.worlds.scored_models import add_model, add_rows
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, Files, World
from polyshare.core.domain.assets import Kind
from polyshare.errors import Conflict, Erased, Forbidden, Invalid, NotFound
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.governance.erasure import settling_seconds
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.storage.usage import operator_usage

SKLEARN = {"framework": "scikit-learn"}


@pytest.fixture
def world(database):
    return World(settings={"database": database})


def add(world, count, caller=ALICE, **more):
    """Versions with 100 bytes in common, and 10 of their own."""
    files = ({"same": bytes(100), "own": world.ports.random.bytes(10)} for _ in range(count))
    return [world.dataset(one, caller, name="data", **more).id for one in files]


def prune(world, caller=ALICE, name="data", **body):
    return world.govern("prune", f"acme%2F{name}", body, caller)


def numbers(found):
    return [one.version for one in found.versions]


def reasons(found):
    return {one.version: one.reason for one in found.kept}


def stored(world):
    return operator_usage(world.ports, "acme").organisations[0].bytes


def test_plan_changes_nothing_and_its_confirmation_can_be_repeated(world):
    ids = add(world, 4)
    plan = prune(world, keep=2)
    assert (numbers(plan), plan.bytes, plan.erased, stored(world)) == ([1, 2], 20, False, 140)
    for _ in range(2):
        assert numbers(prune(world, keep=2, confirm=ids)) == [1, 2]
    assert (stored(world), numbers(prune(world, keep=2))) == (120, [])


@pytest.mark.in_ci("sqlite")
def test_age_never_takes_the_newest_usable_version(world):
    ids = add(world, 4)
    world.govern("revoke", ids[3], {"reason": "wrong"})
    world.clock.time += 1000
    assert numbers(prune(world, older_than=2000)) == []
    assert reasons(prune(world, older_than=500)) == {3: "newest usable version for its organisation"}
    assert numbers(prune(world, older_than=500, keep=2)) == [1]


@pytest.mark.in_ci("sqlite")
def test_private_drafts_replace_no_version_that_others_use(world):
    add(world, 2, visibility="public")
    add(world, 2, visibility="organisation")
    shared, *_ = add(world, 3, visibility="private")
    world.govern("share", shared, {"organisation": "other"})
    assert reasons(prune(world, keep=1)) == {
        2: "newest usable public version",
        4: "newest usable version for its organisation",
        5: "newest usable version for the organisation other",
        7: "among the newest",
    }


@pytest.mark.in_ci("sqlite")
def test_versions_of_colleagues_are_left_to_admins(world):
    hidden = add(world, 1, BOB, visibility="private") + add(world, 1, BOB, visibility="organisation")
    mine = add(world, 2, visibility="organisation")
    hidden += add(world, 1, BOB, visibility="private")
    assert numbers(prune(world, ADMIN, keep=1)) == [1, 2, 3]
    done = prune(world, keep=1, confirm=hidden + mine)
    assert (numbers(done), reasons(done)) == ([3], {2: "registered by somebody else", 4: "among the newest"})
    with pytest.raises(NotFound):
        prune(world, CAROL, keep=1)
    world.govern("visibility", mine[1], {"visibility": "public"})
    with pytest.raises(Forbidden):
        prune(world, CAROL, keep=1)


def test_alias_or_descendant_that_appears_after_the_plan_keeps_its_version(world):
    ids = add(world, 4)
    confirm = [one.id for one in prune(world, keep=1).versions]
    world.govern("alias", ids[0], {"alias": "live"})
    world.model(ids[1], BOB, visibility="private")
    add(world, 1)
    assert reasons(prune(world, keep=1, confirm=confirm)) == {
        1: "has the alias live", 2: "source of another asset", 4: "not confirmed", 5: "among the newest"
    }  # fmt: skip


def test_no_asset_is_registered_on_a_source_that_is_pruned_at_the_same_time(world):
    def derive(source):
        with suppress(Erased):
            return world.imported(trained_on=[source])

    with ThreadPoolExecutor(2) as pool:
        for source in add(world, 8)[:-1]:
            derived, pruned = pool.submit(derive, source), pool.submit(prune, world, keep=1, confirm=[source])
            assert bool(derived.result()) != bool(pruned.result().versions)


def test_models_go_with_their_translations_unless_these_are_sources(world):
    dataset = world.dataset().id
    models = [world.model(dataset, name="net", parameters={**SKLEARN, "n": n}).id for n in range(3)]
    world.settle()
    translations = [status(world.ports, ALICE, model).translation for model in models]
    world.model(None, inputs={"base": translations[1]})
    models += [world.model(dataset, name="net").id for _ in range(2)]
    world.govern("cancel", models[4], {})
    before = stored(world)
    done = prune(world, name="net", older_than=0, confirm=models)
    assert reasons(done) == {
        2: "its translation is the source of another asset",
        3: "newest usable version for its organisation",
        4: "not finished",
    }
    erased = sa.select(assets.c.id).where(assets.c.kind == Kind.TRANSLATION, assets.c.erased.is_not(None))
    assert ([row.id for row in world.rows(erased)], done.bytes) == (translations[:1], before - stored(world))


@pytest.mark.in_ci("sqlite")
def test_only_an_explicit_erasure_waits_for_a_purge(database, tmp_path):
    world = World(settings={"database": database, "data": str(tmp_path)})
    dataset = world.dataset().id
    models = [world.model(dataset, name="net", parameters={**SKLEARN, "n": n}).id for n in range(3)]
    world.settle()
    forms = [{model, status(world.ports, ALICE, model).translation} for model in models]

    def waiting():
        world.clock.time += settling_seconds(world.ports)
        world.settle(sweeps=1)
        return {row.id for row in world.rows(sa.select(assets.c.id).where(assets.c.erase_again.is_not(None)))}

    world.govern("erase", models[0], {"confirm": models[0]})
    assert numbers(prune(world, name="net", keep=1, confirm=models)) == [1, 2]
    assert waiting() == forms[0]
    world.govern("erase", models[1], {"confirm": models[1]})
    prune(world, name="net", keep=1, confirm=models)
    assert waiting() == forms[0] | forms[1]


@pytest.mark.parametrize(("name", "body"), [("data@1", {"keep": 1}), ("data", {}), ("data", {"keep": 0})])
def test_unclear_requests_are_refused(name, body):
    world = World()
    add(world, 2)
    with pytest.raises(Invalid):
        prune(world, name=name, **body)


@pytest.mark.parametrize("job", ["evaluate", "translate"])
@pytest.mark.in_ci("sqlite")
def test_a_job_that_is_queued_after_the_plan_keeps_its_model_until_it_ends(world, job):
    old, _, dataset = add_model(world), add_model(world), add_rows(world)
    assert numbers(prune(world, name="late", keep=1)) == [1]
    options = {"dataset": dataset.id} if job == "evaluate" else {"opset": 15}
    queued = world.post(job, "/", {"model": old.id, **options})
    assert reasons(prune(world, name="late", keep=1, confirm=[old.id]))[1] == "an unfinished job needs it"
    world.settle()
    assert status(world.ports, ALICE, queued.id).state == f"{job}d"
    assert numbers(prune(world, name="late", keep=1, confirm=[old.id])) == [1]


def test_no_evaluation_is_queued_for_a_model_that_is_pruned_at_the_same_time(world):
    dataset = add_rows(world)

    def request(model):
        with suppress(Erased):
            return world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id})

    with ThreadPoolExecutor(2) as pool:
        for model in [add_model(world) for _ in range(6)][:-1]:
            queued, pruned = (
                pool.submit(request, model),
                pool.submit(prune, world, name="late", keep=1, confirm=[model.id]),
            )
            assert bool(queued.result()) != bool(pruned.result().versions)


@pytest.mark.in_ci("sqlite")
def test_the_version_with_which_a_requirement_compares_is_kept(world):
    rival, _, dataset = add_model(world), add_model(world), add_rows(world)
    world.govern("alias", rival.id, {"alias": "production"})
    world.govern("require", rival.id, {"alias": "production", "dataset": dataset.id, "no_worse": ["f1"]}, ADMIN)
    world.govern("unalias", "acme%2Flate@production", {})
    assert reasons(prune(world, name="late", keep=1))[1] == "the requirement of production compares with it"


@pytest.mark.in_ci("sqlite")
def test_an_upload_sends_the_reused_files_that_are_pruned_before_its_confirmation(world):
    old = world.dataset({"a": b"old"}, name="data")
    world.dataset({"a": b"new"}, name="data")
    files = Files({"a": b"old", "b": b"more"})
    begun = world.post("register_dataset", "/", {"files": files.listed()})
    world.upload("register_dataset", begun, files)
    prune(world, keep=1, confirm=[old.id])
    with pytest.raises(Conflict) as refused:
        world.post("register_dataset", f"/{begun.id}/confirm", {})
    assert (begun.missing, refused.value.fields["missing"]) == (["b"], ["a"])
    world.upload("register_dataset", replace(begun, missing=["a"]), files)
    assert world.post("register_dataset", f"/{begun.id}/confirm", {}).id == begun.id


@pytest.mark.parametrize("inline", [False, True])
def test_an_upload_of_known_files_succeeds_if_they_are_pruned_during_its_request(world, monkeypatch, inline):
    old = world.dataset({"a": b"old"}, name="data")
    world.dataset({"a": b"new"}, name="data")
    flush = world.store.flush

    def prune_first(bucket):
        monkeypatch.undo()
        prune(world, keep=1, confirm=[old.id])
        flush(bucket)

    monkeypatch.setattr(world.store, "flush", prune_first)
    again = world.dataset({"a": b"old"}, inline=inline)
    assert world.row(assets, old.id).erased
    assert read_file(world.ports, ALICE, again.id, "a", limit=10) == b"old"

"""One erasure covers all that was made from a dataset."""

from harness.worlds.scored_models import add_model, add_rows, evaluate
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, rebuilt
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.ports import Bucket


def erased(world, *made):
    return [world.row(assets, one.id).erased is not None for one in made]


def erase(world, asset, caller=ALICE, **more):
    return world.govern("erase", asset.id, {"confirm": asset.id, **more}, caller)


def test_models_translations_and_evaluations_are_erased_and_nothing_else(world):
    customer, other = add_rows(world), add_rows(world, name="other")
    clean = add_model(world, name="clean")
    kept = [other, clean, evaluate(world, clean, other)]
    blobs = set(world.store.all_keys(Bucket.BLOBS, ""))
    model = add_model(world, trained_on=[customer.id])
    tuned = world.model(other.id, inputs={"base": model.id})
    made = [model, tuned, evaluate(world, model, other), evaluate(world, clean, customer)]
    erase(world, customer)
    assert not any(erased(world, *made))

    found = erase(world, customer, descendants=True)
    assert {one.kind for one in found.descendants} == {"imported_model", "model", "translation", "evaluation"}
    assert all(one.erased for one in found.descendants)
    assert set(world.store.all_keys(Bucket.BLOBS, "")) <= blobs
    assert erase(world, customer, descendants=True) == found
    assert erased(rebuilt(world), *made, *kept) == [True] * len(made) + [False] * len(kept)


def test_unfinished_jobs_are_ended(world):
    dataset = world.dataset()
    queued = world.model(dataset.id)
    world.deliver()
    waiting = world.model(dataset.id)
    erase(world, dataset, descendants=True)
    world.settle()
    assert erased(world, queued, waiting) == [True, True]
    assert not world.runner.queue


def test_assets_of_others_remain_and_are_counted(world):
    dataset = world.dataset(visibility="public")
    made = [world.imported(caller=caller, trained_on=[dataset.id]) for caller in (ALICE, BOB, CAROL)]
    assert world.get("govern", f"/{dataset.id}/impact").ungoverned == 2
    assert erase(world, dataset, descendants=True).ungoverned == 2
    assert erased(world, *made) == [True, False, False]
    assert erase(world, dataset, ADMIN, descendants=True).ungoverned == 1
    assert erase(world, made[2], CAROL)
    assert erase(world, dataset, descendants=True).ungoverned == 0

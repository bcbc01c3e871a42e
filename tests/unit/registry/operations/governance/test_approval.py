"""Who approved a model, why an alias moved, and which version had it at a given time."""

import pytest

from harness.worlds.catalogue_copies import restorable_state
from harness.worlds.retrained import NAME, in_production, night, plain_version, prepare, promote
from harness.worlds.scored_models import add_model
from harness.worlds.world import ADMIN, ALICE, CAROL, READER, rebuilt
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.operations.governance import tokens

OTTO = Caller("otto", {"acme": Role.ADMIN})
DEMAND = {"alias": "production", "approval": True}


def machine_of(world, person):
    token = world.post("govern", "/tokens", {"name": f"ci-{person.subject}", "role": "admin"}, person).token
    return tokens.caller_of(world.ports, token)


def held(world, at, caller=READER):
    return world.get("govern", f"/{NAME}/aliases?at={at}", caller).held


def test_only_a_person_deploys_the_model_of_a_round_and_a_rollback_needs_no_approval(world):
    prepare(world)
    assert world.govern("require", NAME, DEMAND, ADMIN).need_approval == ["production"]
    assert night(world, is_good=False).outcome == "not good enough"
    ended = night(world)
    assert (ended.outcome, ended.reason) == ("needs approval", "the alias demands an approval")
    assert (in_production(world), plain_version(world)) == (1, 1)
    with pytest.raises(Conflict, match="a machine's token"):
        promote(world, 3, machine_of(world, OTTO))
    with pytest.raises(Conflict, match="is worse than"):
        promote(world, 2)
    assert promote(world, 3).moves[0].approved_by == "ada"
    assert promote(world, 1, ALICE).moves[0].approved_by is None
    back = promote(world, 3, machine_of(world, ADMIN)).moves[0]
    assert (back.by, back.approved_by) == ("ada (ci-ada)", "ada")


@pytest.mark.parametrize("alias", ["production", "stage.production"])
def test_nobody_approves_a_version_that_they_registered(world, alias):
    of_alice, of_ada = add_model(world), add_model(world, ADMIN)
    of_her_token = add_model(world, machine_of(world, ADMIN))
    world.govern("require", NAME, DEMAND, ADMIN)
    for version, caller in ((of_alice, ALICE), (of_ada, ADMIN), (of_her_token, ADMIN)):
        with pytest.raises(Conflict, match="needs an approval"):
            world.govern("alias", version.id, {"alias": alias}, caller)
        assert world.govern("alias", version.id, {"alias": alias}, OTTO).moves[0].approved_by == "otto"
    assert world.govern("alias", of_alice.id, {"alias": "staging"}).moves[0].approved_by is None
    with pytest.raises(Forbidden, match="only an admin can replace"):
        world.post("translate", "/", {"model": of_her_token.id, "opset": 15})


def test_the_demand_outlasts_a_change_of_the_dataset(world):
    prepare(world, terms={"no_worse": ["f1"], "approval": True})
    left = world.govern("unrequire", NAME, {"alias": "production", "dataset": "acme/march"}, ADMIN)
    assert (left.requirements, left.need_approval) == ([], ["production"])
    assert night(rebuilt(world)).outcome == "needs approval"
    assert world.govern("unrequire", NAME, DEMAND, ADMIN).need_approval == []
    with pytest.raises(NotFound):
        world.govern("unrequire", NAME, DEMAND, ADMIN)
    for terms in ({}, {"approval": True, "no_worse": ["f1"]}):
        with pytest.raises(Invalid, match="needs the dataset"):
            world.govern("require", NAME, {"alias": "production", **terms}, ADMIN)


def test_the_history_and_the_audit_log_keep_the_reasons(world):
    add_model(world)
    for reason in ("first", "first", None, "second"):
        promote(world, 1, reason=reason)
    world.govern("unalias", f"{NAME}@production", {"reason": "retired"})
    before = restorable_state(world.catalogue)
    logged = world.get("govern", "/audit?action=set alias", ADMIN).entries
    assert [entry.detail["reason"] for entry in logged] == ["second", "first"]
    assert restorable_state(rebuilt(world).catalogue) == before
    assert [move.reason for move in world.get("govern", f"/{NAME}/aliases").moves] == ["retired", "second", "first"]


def test_the_version_at_a_time_has_its_data_its_scores_and_its_approver(world):
    before_all = world.clock.now()
    prepare(world, is_good=False, terms={"no_worse": ["f1"], "approval": True}, visibility="public")
    first = world.clock.now()
    scores = night(world).scores
    promote(world, 2, OTTO, reason="ticket 7")
    second = world.clock.time = world.clock.now() + 10
    world.govern("unalias", f"{NAME}@production", {}, ADMIN)
    assert held(world, before_all) == held(world, world.clock.now()) == []
    (old,), (new,) = held(world, first), held(world, second)
    assert (old.model, old.data, old.evaluations, old.move.approved_by) == ("acme/late@1", ["acme/parcels@1"], [], None)
    assert (new.model, new.data) == ("acme/late@2", ["acme/parcels@2"])
    assert (new.move.approved_by, new.move.reason) == ("otto", "ticket 7")
    assert [(one.dataset, one.scores["f1"]) for one in new.evaluations] == [("acme/march@1", scores[0].value)]
    (for_outsider,) = held(world, second, CAROL)
    assert (for_outsider.data, for_outsider.evaluations) == ([], [])
    world.govern("visibility", f"{NAME}@2", {"visibility": "organisation"}, ADMIN)
    assert held(world, second, CAROL) == []


def test_prune_keeps_the_model_that_waits_for_an_approval(world):
    prepare(world)
    world.govern("require", NAME, DEMAND, ADMIN)
    night(world)
    night(world)
    world.clock.time += 100
    assert [one.version for one in world.govern("prune", NAME, {"older_than": 1}, ADMIN).versions] == [2]

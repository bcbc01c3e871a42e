"""A rule promotes only on evidence, and the plain name means no model that nobody has chosen."""

import json
from dataclasses import replace

import pytest

from harness.clients.page_requests import tab
from harness.samples.parcels import changed, parcels
from harness.worlds.catalogue_copies import restorable_state
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.retrained import (
    GOOD,
    NAME,
    PARAMETERS,
    data,
    in_production,
    night,
    outcomes,
    plain_version,
    prepare,
    promote,
    retrain,
    rule_of,
    upload,
)
from harness.worlds.scored_models import translation
from harness.worlds.world import ADMIN, ALICE, BOB, READER, World, rebuilt
from polyshare.core.domain.assets import Caller, Role
from polyshare.core.domain.log_tail import SEE_LOG
from polyshare.errors import Conflict
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.governance import people, tokens

DAY = 86_400
ACCURACY = {"no_worse": ["accuracy"]}
# The good model is wrong on all hard rows, and right on all easy ones. The bad model is right on 60 of the easy ones.
HARD = changed(parcels(80, 3), "late", {"yes": "no", "no": "yes"}.get)
_PLAIN = parcels(200, 4)
EASY = [row for row in _PLAIN if row[-1] == "yes"][:60] + [row for row in _PLAIN if row[-1] == "no"][:5]


def with_certificate(files, **changes):
    return files | {"certificate.json": json.dumps(json.loads(files["certificate.json"]) | changes).encode()}


def skipped(world):
    return {one.version: one.skipped for one in world.get("catalogue", "/?name=late").assets if one.skipped}


def prune(world, name):
    plan = world.govern("prune", name, {"keep": 1}, ADMIN)
    world.govern("prune", name, {"keep": 1, "confirm": [one.id for one in plan.versions]}, ADMIN)
    return sorted(one.version for one in plan.versions)


@pytest.mark.parametrize("action", ["revoke", "erase"])
def test_without_its_holder_a_round_needs_approval_even_if_it_beats_an_earlier_version(world, action):
    prepare(world, is_good=False)
    night(world)
    holder = world.get("query_status", f"/{NAME}@2").id
    world.govern(action, holder, {"reason": "bias"} if action == "revoke" else {"confirm": holder}, ADMIN)
    ended = night(world, is_good=False)
    assert (ended.outcome, in_production(world), plain_version(world)) == ("needs approval", 2, 1)
    assert "nothing shows that it is no worse" in ended.reason
    assert promote(world, 3).moves[0].approved_by == rule_of(world).rounds[0].approved_by == "ada"
    assert night(world).outcome == "promoted"


def test_a_bound_needs_no_holder(world):
    prepare(world, terms={"where": ["f1>0.9"]})
    world.govern("revoke", "acme%2Fparcels@1", {"reason": "consent"})
    retrain(world)
    assert night(world).outcome == "promoted"


def test_a_model_that_has_seen_the_hard_rows_is_compared_on_the_easy_ones(world):
    prepare(world, scored=HARD + EASY, terms=ACCURACY)
    lost = night(world, is_good=False, rows=HARD)
    (score,) = lost.scores
    assert (lost.outcome, score.value, score.previous, score.unseen_rows) == ("not good enough", 60 / 65, 1, 65)
    with pytest.raises(Conflict, match=r"worse than .* on the rows that neither has seen"):
        promote(world, 2)
    assert night(world, rows=HARD).outcome == "promoted"


def test_even_a_few_rows_of_the_training_are_left_out(world):
    prepare(world, scored=HARD + EASY, terms=ACCURACY)
    (score,) = night(world, rows=HARD[:3] + parcels(40, 8)).scores
    assert score.unseen_rows == len(HARD + EASY) - 3


def test_the_rows_that_only_the_holder_has_seen_are_left_out_too(world):
    prepare(world, is_good=False, seen=HARD, scored=HARD + EASY, terms={"no_worse": ["accuracy", "recall:no"]})
    won = night(world, rows=EASY[:20] + parcels(200, 8))
    assert won.outcome == "promoted"
    assert [(one.value, one.previous, one.unseen_rows) for one in won.scores] == [(1, 40 / 45, 45), (1, 0, 45)]


@pytest.mark.parametrize(("by_holder", "by_model"), [((), HARD + EASY), (HARD + EASY, ()), (HARD, EASY[:50])])
def test_without_enough_unseen_rows_a_person_decides(world, by_holder, by_model):
    prepare(world, seen=by_holder, scored=HARD + EASY, terms=ACCURACY)
    assert night(world, rows=by_model).outcome == "needs approval"
    assert promote(world, 2).moves[0].approved_by == "ada"


def test_an_approval_replaces_no_score_that_falls_short(world):
    prepare(world, seen=HARD + EASY, scored=HARD + EASY, terms=ACCURACY)
    assert night(world).outcome == "needs approval"
    rows = world.dataset({"rows.csv": data(rows=HARD)["train/rows.csv"]}, name="hard")
    world.govern("require", NAME, {"alias": "production", "dataset": rows.id, "where": ["accuracy>0.5"]}, ADMIN)
    with pytest.raises(Conflict, match="has no evaluation yet"):
        promote(world, 2)
    world.post("evaluate", "/", {"model": "acme/late@2", "dataset": rows.id})
    world.settle()
    with pytest.raises(Conflict, match=r"is not > 0\.5"):
        promote(world, 2)


def test_alias_set_asks_for_the_comparison_and_no_recall_of_the_rival_hides_the_own_scores(world):
    first = prepare(world, is_good=False, scored=HARD + EASY, terms=ACCURACY)
    world.model(upload(world, rows=HARD, name="other").id, name="late", parameters=PARAMETERS)
    world.settle()
    own = world.post("evaluate", "/", {"model": "acme/late@2", "dataset": "acme/march"})
    world.post("evaluate", "/", {"model": first.id, "dataset": "acme/march"})
    world.settle()
    with pytest.raises(Conflict, match="--against acme/late@1") as refusal:
        promote(world, 2, ALICE)
    compared = world.post("evaluate", "/", refusal.value.fields["evaluate"])
    world.settle()
    against = world.get("evaluate", f"/{compared.id}").against
    assert (against.model, against.rows, against.scores["accuracy"]) == ("acme/late@1", 65, (1, 60 / 65))
    assert promote(world, 2, ALICE).moves[0].approved_by is None
    world.govern("visibility", first.id, {"visibility": "private"})
    assert [one.id for one in world.get("evaluate", f"/{NAME}@2/evaluations", BOB).evaluations] == [own.id]
    world.govern("revoke", first.id, {"reason": "old", "descendants": True}, ADMIN)
    assert world.get("govern", f"/{NAME}/aliases").requirements[0].met_by


def test_a_later_evaluation_by_somebody_who_cant_read_the_training_data_hides_no_seen_row(world):
    prepare(world, scored=HARD + EASY, terms=ACCURACY)
    hidden = upload(world, is_good=False, rows=HARD, name="other", visibility="private")
    world.model(hidden.id, name="late", parameters=PARAMETERS, visibility="organisation")
    world.settle()
    for caller, version in ((ALICE, 1), (ALICE, 2), (BOB, 2)):
        world.post("evaluate", "/", {"model": f"acme/late@{version}", "dataset": "acme/march"}, caller)
        world.settle()
    world.post("evaluate", "/", {"model": "acme/late@2", "dataset": "acme/march", "against": "acme/late@1"}, BOB)
    world.settle()
    with pytest.raises(Conflict, match="it is not known on which"):
        promote(world, 2, ALICE)


def test_a_holder_that_cant_be_scored_is_no_evidence(world):
    prepare(world, terms=ACCURACY)
    world.govern("unrequire", NAME, {"alias": "production"}, ADMIN)
    world.model(upload(world, model=translation(price="cost"), name="other").id, name="late", parameters=PARAMETERS)
    world.settle()
    promote(world, 2)
    world.govern("require", NAME, {"alias": "production", "dataset": "acme/march", **ACCURACY}, ADMIN)
    assert night(world).outcome == "needs approval"
    assert promote(world, 3).moves[0].version == 3


@pytest.mark.parametrize(
    ("before", "after", "change"),
    [
        (translation(price="weight"), GOOD, "it needs 'price'"),
        (with_certificate(GOOD, classes=["no", "yes", "lost"]), GOOD, "it no longer knows the class 'lost'"),
        (GOOD, translation(price="weight"), None),
    ],
)
def test_a_model_that_would_break_the_callers_needs_approval(world, before, after, change):
    prepare(world, terms={"where": ["f1>0.9"]}, visibility="public")
    world.model(upload(world, model=before, name="other").id, name="late", parameters=PARAMETERS, visibility="public")
    world.govern("unrequire", NAME, {"alias": "production"}, ADMIN)
    world.settle()
    promote(world, 2)
    world.govern("require", NAME, {"alias": "production", "dataset": "acme/march", "where": ["f1>0.9"]}, ADMIN)
    ended = night(world, model=after, visibility="public")
    if change is None:
        assert ended.outcome == "promoted"
        return
    assert (ended.outcome, ended.reason) == ("needs approval", f"it would break the alias's callers: {change}")
    assert in_production(world) == 2
    promote(world, 3)
    assert world.get("query_status", f"/{NAME}@production").visibility == "public"


def test_the_plain_name_skips_rejected_and_rolled_back_models_even_after_a_rebuild(world):
    prepare(world)
    night(world)
    night(world)
    night(world, is_good=False)
    assert (plain_version(world), skipped(world)) == (3, {4: "not good enough"})
    promote(world, 1)
    before = restorable_state(world.catalogue)
    assert restorable_state(rebuilt(world).catalogue) == before
    assert (plain_version(world), skipped(world)) == (1, {2: "rolled back", 3: "rolled back", 4: "not good enough"})
    promote(world, 2)
    assert (plain_version(world), skipped(world)) == (2, {3: "rolled back", 4: "not good enough"})
    world.govern("alias", f"{NAME}@4", {"alias": "staging"}, ADMIN)
    assert plain_version(world) == 4


def test_the_plain_name_means_no_model_that_is_still_judged_and_no_rejected_one_after_a_recall(world):
    first = prepare(world)
    upload(world, is_good=False)
    world.sweep()
    world.deliver()
    world.runner.run_next()
    assert world.get("query_status", f"/{NAME}@2").state == "trained"
    assert (plain_version(world), skipped(world)) == (1, {2: "not judged yet"})
    world.settle()
    world.govern("revoke", first.id, {"reason": "bias"})
    assert world.get("query_status", f"/{NAME}").revoked


def test_the_page_says_why_a_model_is_skipped(tmp_path):
    http = HttpWorld(tmp_path)
    prepare(http.world)
    night(http.world, is_good=False)
    page = tab(http, http.world.get("query_status", f"/{NAME}@2").id, "card", ADMIN)
    assert "skips this model of a retraining rule: not good enough" in page
    assert "is worse than the f1 of acme/late@1" in page


def test_only_other_files_are_new_data(world):
    prepare(world, is_good=False)
    files = data()
    night(world, files=files)
    promote(world, 1)
    night(world, files=files, metadata={"description": "corrected"})
    world.govern("erase", model := world.get("query_status", f"/{NAME}@2").id, {"confirm": model}, ADMIN)
    assert prune(world, "acme%2Fparcels") == []
    world.settle(sweeps=1)
    assert len(outcomes(world)) == 1
    assert night(world, model={"certificate.json": b"{}", "model.onnx": b""}).outcome == "failed"
    assert (night(world, files=files).outcome, in_production(world)) == ("superseded", 1)
    assert night(world).outcome == "promoted"


def test_the_files_of_a_failed_round_get_another_one_after_the_rule_is_set_again(world):
    prepare(world)
    files = data()
    upload(world, files=files)
    world.sweep()
    world.govern("cancel", f"{NAME}@2", {}, ADMIN)
    world.settle(sweeps=1)
    assert night(world, files=files).dataset == "acme/parcels@2"
    retrain(world, charset="cp1252")
    assert night(world, files=files).outcome == "promoted"
    assert world.row(assets, world.get("query_status", f"/{NAME}@3").id).request["parameters"]["charset"] == "cp1252"


@pytest.mark.parametrize("jobs", range(4))
def test_a_round_fails_if_its_data_are_erased_at_any_step(world, jobs):
    prepare(world, visibility="organisation")
    erased = upload(world)
    world.sweep()
    for _ in range(jobs):
        world.deliver()
        world.runner.run_next()
    world.govern("erase", erased.id, {"confirm": erased.id}, ADMIN)
    world.settle(sweeps=1)
    ended = rule_of(world).rounds[0]
    assert (ended.outcome, in_production(world), plain_version(world)) == ("failed", 1, 1)
    assert "acme/parcels@2, which was erased" in ended.reason


def test_old_data_are_pruned_after_their_models_and_the_scores_stay(world):
    prepare(world, scored=HARD + EASY, terms=ACCURACY)
    for _ in range(3):
        night(world, rows=HARD)
    night(world, is_good=False)
    before = [one.scores for one in rule_of(world).rounds]
    assert prune(world, "acme%2Fparcels") == []
    assert prune(world, NAME) == [2, 3]
    assert prune(world, "acme%2Fparcels") == [2, 3]
    assert prune(world, "acme%2Fmarch") == []
    assert [one.scores for one in rule_of(rebuilt(world)).rounds] == before
    assert night(world).outcome == "promoted"


def test_a_failed_training_gives_its_cause_once(world):
    prepare(world)
    upload(world)
    world.sweep()
    world.deliver()
    job = ManualJob(world)
    job.log("epoch 1\nKeyError: 'weight'")
    job.complete({}, outcome="failed", reason=f"the training failed: it ended with an error{SEE_LOG}")
    world.settle()
    assert rule_of(world).rounds[0].reason == "the training failed: it ended with an error: KeyError: 'weight'"


def test_a_change_of_people_tokens_or_requirements_names_the_rules_that_it_stops(world):
    other = Caller("otto", {"acme": Role.ADMIN})
    token = world.post("govern", "/tokens", {"name": "ci", "role": "admin"}, ADMIN).token
    prepare(world, admin=tokens.caller_of(world.ports, token))
    (warning,) = world.post("govern", "/tokens/ci/revoke", {}, ADMIN).warnings
    assert warning.startswith("acme/late@production: the rule has stopped")
    retrain(world, replace(ADMIN, issued=world.clock.now()))
    people.follow_login(world.ports, replace(other, issued=world.clock.now()))
    assert world.post("govern", "/people", {"person": "bob", "role": "none", "force": True}, other).warnings == []
    (warning,) = world.post("govern", "/people", {"person": "ada", "role": "none", "force": True}, other).warnings
    assert warning.startswith("acme/late@production: the rule has stopped, because ada is no longer an admin")
    retrain(world, other)
    (warning,) = world.govern("unrequire", NAME, {"alias": "production"}, other).warnings
    assert "the alias has no requirement" in warning


def test_a_rule_says_that_it_waits_for_data_that_its_admin_cant_read(world):
    prepare(world)
    hidden = upload(world, visibility="private")
    world.settle(sweeps=1)
    assert "ada can't read acme/parcels@2" in rule_of(world).stopped
    assert rule_of(world, READER).stopped is None
    world.govern("visibility", hidden.id, {"visibility": "organisation"})
    world.settle(sweeps=1)
    assert (rule_of(world).stopped, in_production(world)) == (None, 2)


@pytest.mark.parametrize(("personal_user", "outcome"), [("ada", "promoted"), ("", "failed")])
def test_only_the_rule_of_a_personal_registry_outlasts_its_login(personal_user, outcome):
    world = World(settings={"personal_user": personal_user})
    now = world.clock.now()
    prepare(world, admin=replace(ADMIN, issued=now, access_until=now + 90 * DAY, is_embedded=True))
    world.clock.time += 400 * DAY
    assert night(world).outcome == outcome

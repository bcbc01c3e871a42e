"""A retraining rule gives each version of its dataset at most one round, which ends exactly once."""

import itertools
import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace

import pytest
import sqlalchemy as sa

from harness.clients.page_requests import EVIL, tab
from harness.fakes.crashing_catalogue import CrashingCatalogue
from harness.paths import ROOT
from harness.servers.receiver import receiving
from harness.worlds.catalogue_copies import restorable_state
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.retrained import (
    NAME,
    PARAMETERS,
    in_production,
    night,
    outcomes,
    prepare,
    promote,
    retrain,
    rule_of,
    upload,
)
from harness.worlds.scored_models import add_model, add_rows
from harness.worlds.world import ADMIN, ALICE, CAROL, READER, World, rebuilt, take_event
from polyshare.core.domain.assets import Caller, Kind, Role
from polyshare.core.events import RESULT_ANCHORED, Event
from polyshare.errors import Conflict, Forbidden, Invalid, Unavailable
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.retraining import RULES, read_rule
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.governance import people, tokens
from polyshare.registry.operations.recovery import withdrawals
from polyshare.registry.operations.retraining.rounds import advance
from polyshare.registry.operations.retraining.stops import stopped_rules

DAY = 86_400
OTHER_ADMIN = Caller("otto", {"acme": Role.ADMIN})


def work_without_translate(world):
    """Deliver events and run jobs, but let only the test continue the round."""
    while outbox.deliver(world.ports) or world.bus.queue or world.runner.run_next():
        queued, world.bus.queue = world.bus.queue, []
        assert all(take_event(world.ports, name, event) for name, event in queued if name != "translate")


def trainings(world):
    return world.rows(sa.select(assets).where(assets.c.kind == Kind.MODEL).order_by(assets.c.version))


@pytest.mark.slow
@pytest.mark.in_ci("postgresql")
def test_only_a_model_that_meets_the_requirement_is_promoted(database):
    world = World(settings={"database": database})
    prepare(world, is_good=False)
    world.settle(sweeps=1)
    assert outcomes(world) == []
    better, worse = night(world), night(world, is_good=False)
    assert outcomes(world) == [
        ("acme/parcels@2", "acme/late@2", "promoted"),
        ("acme/parcels@3", "acme/late@3", "not good enough"),
    ]
    (won,), (lost,) = better.scores, worse.scores
    assert (lost.dataset, lost.metric, lost.previous_model) == ("acme/march@1", "f1", "acme/late@2")
    assert won.previous == lost.value < lost.previous == won.value
    assert in_production(world) == 2
    assert world.get("govern", f"/{NAME}/aliases").moves[0].by == "ada (retraining rule)"


def test_a_holder_whose_translation_ended_after_the_requirement_is_still_compared(world):
    rows = add_rows(world)
    world.model(upload(world).id, name="late", parameters=PARAMETERS)
    world.deliver()
    world.runner.run_next()
    promote(world, 1)
    world.govern("require", NAME, {"alias": "production", "dataset": rows.id, "no_worse": ["f1"]}, ADMIN)
    retrain(world)
    assert night(world, is_good=False).outcome == "not good enough"
    assert world.get("query_status", f"/{NAME}@production").translation


def test_a_bound_shows_the_scores_that_the_holder_has(world):
    prepare(world)
    world.govern("require", NAME, {"alias": "production", "dataset": "acme/march", "where": ["f1>=0.9"]}, ADMIN)
    first, second = night(world), night(world, is_good=False)
    assert (first.outcome, first.scores[0].previous) == ("promoted", None)
    assert (second.outcome, second.scores[0].previous) == ("not good enough", first.scores[0].value)


@pytest.mark.exhaustive
def test_concurrent_processes_continue_a_round_once(database):
    world = World(settings={"database": database})
    prepare(world)
    (rule,) = map(read_rule, world.rows(RULES))
    with ThreadPoolExecutor(4) as pool:
        for _ in range(8):
            upload(world)
            for _ in range(6):
                list(pool.map(advance, [world.ports] * 4, [rule] * 4))
                work_without_translate(world)
    assert [outcome for *_, outcome in outcomes(world)] == ["promoted"] * 8
    assert len(trainings(world)) == len(world.get("govern", f"/{NAME}/aliases").moves) == 9


def test_a_burst_trains_on_the_newest_version_and_repeated_events_train_once(world):
    prepare(world)
    first = upload(world)
    world.sweep()
    for _ in range(3):
        upload(world)
        world.sweep()
        assert take_event(world.ports, "translate", Event(RESULT_ANCHORED, "again", subject=first.id))
    assert outcomes(world) == [("acme/parcels@2", "acme/late@2", "running")]
    world.settle()  # the events alone continue both rounds
    assert [(data, outcome) for data, _, outcome in outcomes(world)] == [
        ("acme/parcels@2", "promoted"),
        ("acme/parcels@5", "promoted"),
    ]
    assert (in_production(world), len(trainings(world))) == (3, 3)


def test_a_failed_round_has_its_reason_and_holds_up_no_other(world):
    prepare(world)
    upload(world)
    world.settle()
    world.sweep()
    world.govern("cancel", f"{NAME}@2", {}, ADMIN)
    world.settle(sweeps=1)
    assert rule_of(world).rounds[0].reason.startswith("the training failed: cancelled by ada")
    world.dataset({"train/a.csv": b"1,2\n"}, name="parcels")
    world.sweep()
    world.deliver()
    ManualJob(world).complete({"model.bin": b"weights"}, metadata={"framework": "abacus"})
    world.settle(sweeps=1)
    assert "no ONNX translation: unsupported framework 'abacus'" in rule_of(world).rounds[0].reason
    assert night(world).outcome == "promoted"
    assert [outcome for *_, outcome in outcomes(world)] == ["failed", "failed", "promoted"]


def test_a_failed_evaluation_is_not_repeated(world):
    prepare(world)
    other = world.dataset({"rows.csv": b"a,b\n1,2\n"}, name="other")
    world.govern("require", NAME, {"alias": "production", "dataset": other.id, "where": ["f1>0"]}, ADMIN)
    assert night(world).reason.startswith("the evaluation failed: ")
    world.settle(sweeps=2)
    assert len(world.rows(sa.select(assets).where(assets.c.kind == Kind.EVALUATION, assets.c.state == "failed"))) == 1


def test_a_rollback_holds_until_there_are_new_data_even_after_a_rebuild(world):
    prepare(world, is_good=False)
    night(world)
    upload(world)
    world.sweep()
    upload(world)
    promote(world, 1)
    world.settle(sweeps=1)
    before = restorable_state(world.catalogue)
    assert restorable_state(rebuilt(world).catalogue) == before
    world.settle(sweeps=2)
    assert [outcome for *_, outcome in outcomes(world)] == ["promoted", "superseded", "superseded"]
    assert in_production(world) == 1
    assert night(world).outcome == "promoted"


def test_erasures_and_a_rebuild_keep_the_rule_and_its_rounds(world):
    prepare(world)
    night(world)
    night(world)
    retrain(world, like="acme/late@2")
    night(world)
    pruned = world.govern("prune", NAME, {"keep": 1}, ADMIN)
    assert {one.version: one.reason for one in pruned.kept}[2] == "a retraining rule repeats its training"
    world.govern("prune", NAME, {"keep": 1, "confirm": [one.id for one in pruned.versions]}, ADMIN)
    before = outcomes(world)
    rebuilt(world).settle(sweeps=2)
    assert (outcomes(world), rule_of(world).stopped) == (before, None)
    assert night(world).model == "acme/late@5"


def test_revoked_data_are_never_used(world):
    first = prepare(world)
    world.govern("revoke", upload(world).id, {"reason": "poisoned"})
    world.settle(sweeps=1)
    assert outcomes(world) == []
    retrain(world)
    poisoned = upload(world)
    world.settle()
    world.sweep()
    world.runner.run_next()
    world.govern("revoke", poisoned.id, {"reason": "poisoned"})
    world.settle(sweeps=1)
    assert (rule_of(world).rounds[0].outcome, in_production(world)) == ("failed", 1)
    assert "revoked" in rule_of(world).rounds[0].reason
    world.govern("revoke", "acme%2Fparcels@1", {"reason": "poisoned"})
    retrain(world)
    assert night(world).outcome == "needs approval"
    world.govern("revoke", first.id, {"reason": "its code has a backdoor", "same_files": "all"})
    assert (night(world).model, "acme/late@1, which was revoked" in rule_of(world).stopped) == (None, True)


def test_a_publisher_chooses_neither_the_code_nor_the_rule(world):
    first = prepare(world, source={"train.py": b"trusted"})
    own = world.model("acme/parcels", name="late", parameters=PARAMETERS | {"x": 1}, source={"train.py": b"other"})
    world.settle()
    for version in (1, 2):
        world.post("evaluate", "/", {"model": f"acme/late@{version}", "dataset": "acme/march"})
    world.settle()
    promote(world, own.version, ALICE)
    for dataset in ("acme/parcels", None):
        with pytest.raises(Forbidden):
            retrain(world, ALICE, dataset=dataset)
    assert night(world).outcome == "promoted"
    pinned, _, new = (row.request for row in trainings(world))
    assert (new["source"], new["parameters"]) == (pinned["source"], pinned["parameters"])
    assert rule_of(world).like == f"acme/late@{first.version}"


def test_a_training_of_an_earlier_release_is_repeated_in_todays_environment(world):
    prepare(world)
    released = json.loads((ROOT / "shared/polyshare/runner/sandbox/released.json").read_bytes())["0.3.0"]
    old = next(name for name in released if name.startswith("uv:sklearn@"))
    like = world.model("acme/parcels", name="template", image=old, parameters=PARAMETERS)
    today = world.model("acme/parcels", image="uv:sklearn")
    world.settle()
    retrain(world, like=like.id)
    model = world.get("query_status", "/" + night(world).model.replace("/", "%2F"))
    environments = [world.row(assets, one.id).request["environment"] for one in (model, today)]
    assert environments[0] == environments[1] != old


def test_the_new_version_replaces_the_old_one_in_its_channel(world):
    prepare(world)
    fixed = world.dataset(name="fixed")
    like = world.model(fixed.id, name="template", inputs={"extra": "acme/parcels"}, parameters=PARAMETERS)
    world.settle()
    retrain(world, like=like.id)
    night(world)
    family = world.get("catalogue", f"/{NAME}@2/lineage").assets
    assert {(one.name, one.version) for one in family if one.kind == "dataset"} >= {("fixed", 1), ("parcels", 2)}
    assert ("parcels", 1) not in {(one.name, one.version) for one in family}


def lower_admin(world):
    prepare(world)
    people.follow_login(world.ports, replace(OTHER_ADMIN, issued=world.clock.now()))
    world.post("govern", "/people", {"person": "ada", "role": "publisher", "force": True}, OTHER_ADMIN)


def revoke_token(world):
    token = world.post("govern", "/tokens", {"name": "ci", "role": "admin"}, ADMIN).token
    prepare(world, admin=tokens.caller_of(world.ports, token))
    assert rule_of(world).stopped is None
    world.post("govern", "/tokens/ci/revoke", {}, ADMIN)


def let_login_expire(world):
    login = replace(ADMIN, issued=world.clock.now(), access_until=world.clock.now() + 7 * DAY)
    prepare(world, admin=login)
    world.clock.time += 6 * DAY
    people.follow_login(world.ports, replace(login, issued=world.clock.now()))
    world.clock.time += 6 * DAY
    assert rule_of(world).stopped is None
    world.clock.time += 2 * DAY


def remove_requirement(world):
    prepare(world)
    world.govern("unrequire", NAME, {"alias": "production"}, ADMIN)


@pytest.mark.parametrize("stop", [lower_admin, revoke_token, let_login_expire, remove_requirement])
def test_the_rule_stops_and_says_so(world, stop):
    stop(world)
    failed = night(world)
    assert (failed.outcome, failed.model, failed.reason) == ("failed", None, rule_of(world).stopped)
    assert failed.reason.startswith("the rule has stopped, because")
    world.govern("require", NAME, {"alias": "production", "dataset": "acme/march", "where": ["f1>0"]}, OTHER_ADMIN)
    retrain(world, OTHER_ADMIN)
    assert night(world).outcome == "promoted"


def test_a_round_ends_with_its_rule_but_not_with_a_repeated_request(world):
    prepare(world)
    upload(world)
    world.sweep()
    retrain(world)
    world.settle()
    upload(world)
    world.sweep()
    assert retrain(world, dataset=None).rules == []
    upload(world)
    world.settle(sweeps=1)
    retrain(world)
    world.settle(sweeps=1)
    assert ([outcome for *_, outcome in outcomes(world)], in_production(world)) == (["promoted", "superseded"], 2)


def test_a_rule_needs_a_requirement_a_datasets_name_and_a_training(world):
    prepare(world)
    add_model(world)
    with pytest.raises(Conflict, match="has no requirement"):
        retrain(world, alias="staging")
    for dataset in ("acme/parcels@1", "acme/late"):
        with pytest.raises(Invalid, match="not the name of a dataset"):
            retrain(world, dataset=dataset)
    with pytest.raises(Conflict, match="acme/late@2 was not trained here"):
        retrain(world, like="acme/late@2")


@pytest.mark.parametrize("change", [{"dataset": None}, {"dataset": "acme/march"}, {}])
def test_a_restore_gives_back_no_rule_that_was_removed_or_replaced(change):
    later, restored = World(), World()
    for world in (later, restored):
        prepare(world)
    retrain(later, **change)
    with restored.catalogue.reading() as before, later.catalogue.reading() as after:
        found = list(withdrawals.withdrawals_of_assets(before, after))
    for withdrawal in found:
        withdrawal.repeat(restored.ports)
    assert [one.command for one in found] == ["polyshare alias retrain acme/late@production --stop"] * len(change)
    assert len(rebuilt(restored).get("govern", f"/{NAME}/aliases").rules) == 1 - len(change)


def run_until_crash(world, catalogue):
    (rule,) = map(read_rule, world.rows(RULES))
    with suppress(Unavailable):
        for _ in range(6):
            advance(replace(world.ports, catalogue=catalogue), rule)
            work_without_translate(world)


@pytest.mark.slow
@pytest.mark.parametrize("start", [0, *(pytest.param(start, marks=pytest.mark.exhaustive) for start in range(1, 5))])
def test_a_crash_at_any_commit_loses_no_round_and_repeats_none(start):
    world = World(settings={"webhook_destinations": "127.0.0.1"})
    prepare(world)
    with receiving() as receiver:
        world.post("webhooks", "/", {"url": receiver.url, "on": ["retrained"]}, ADMIN)
        for count, moment in enumerate(itertools.count(start, 5), 1):
            upload(world)
            catalogue = CrashingCatalogue(world.catalogue, moment)
            run_until_crash(world, catalogue)
            world.settle(sweeps=1)
            assert [outcome for *_, outcome in outcomes(world)] == ["promoted"] * count
            assert len(trainings(world)) == in_production(world) == count + 1
            assert receiver.take() == [("alias.retrained", f"acme/late@{count + 1}")]
            if not catalogue.has_crashed:
                break
    assert count > 4


def test_each_door_shows_a_round_with_the_scores_that_its_caller_can_read(tmp_path):
    http = HttpWorld(tmp_path)
    http.use(settings=replace(http.world.ports.settings, webhook_destinations="127.0.0.1"))
    world = http.world
    first = prepare(world, holdout="private", visibility="public")
    with receiving() as of_admin, receiving() as of_reader, receiving() as of_outsider:
        for caller, receiver in ((ADMIN, of_admin), (READER, of_reader), (CAROL, of_outsider)):
            world.post("webhooks", "/", {"url": receiver.url, "on": ["retrained"], "only": "acme/late"}, caller)
        night(world)
        (score,) = night(world, is_good=False).scores
    assert of_admin.take() == [("alias.retrained", "acme/late@2"), ("alias.retrained", "acme/late@3")]
    reported = [event["data"]["round"] for event in of_reader.events]
    assert [(one["outcome"], one["scores"]) for one in reported] == [("promoted", []), ("not good enough", [])]
    assert reported[1]["reason"].endswith("the f1 of acme/late@3 is worse than the f1 of acme/late@2")
    assert of_outsider.events == world.get("govern", f"/{NAME}/aliases", CAROL).rules == []
    pages = [tab(http, first.id, "aliases", caller) for caller in (ADMIN, READER, CAROL)]
    assert ["not good enough" in page for page in pages] == [True, True, False]
    assert [score.evaluation in page for page in pages] == [True, False, False]
    world.dataset(name="parcels")
    world.sweep()
    world.deliver()
    ManualJob(world).complete({}, outcome="failed", reason=EVIL)
    world.settle()
    assert "the training failed: &lt;script&gt;" in tab(http, first.id, "aliases")


def test_a_token_evaluates_on_a_private_holdout_of_its_own_organisation(world):
    model, rows = add_model(world), add_rows(world, ADMIN, visibility="private")
    world.govern("require", NAME, {"alias": "production", "dataset": rows.id, "where": ["f1>=0.9"]}, ADMIN)
    world.govern("share", rows.id, {"organisation": "acme", "evaluate_only": {"evaluations": 5}}, ADMIN)
    world.post("evaluate", "/", {"model": model.id, "dataset": "acme/march"}, ALICE)
    world.settle()
    assert promote(world, 1, ALICE).moves[0].version == 1
    assert world.readers(rows.id) == {"ada"}


def test_a_revocation_of_its_data_pauses_the_rule_until_an_admin_resumes_it(world):
    prepare(world)
    night(world)
    world.govern("revoke", "acme%2Fparcels@2", {"reason": "poisoned"})
    assert (night(world).model, in_production(world, ADMIN)) == (None, 2)
    assert "polyshare alias retrain acme/late@production --resume" in rule_of(rebuilt(world)).stopped
    assert stopped_rules(world.ports) == {"acme/late@production": rule_of(world).stopped}
    world.clock.time += 1
    retrain(world, like=rule_of(world).like)
    world.settle(sweeps=1)
    assert (rule_of(world).stopped, rule_of(world).rounds[0].outcome) == (None, "needs approval")

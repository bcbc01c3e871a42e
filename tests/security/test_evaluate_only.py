"""A partner who may only evaluate on a dataset gets rounded scores, and nothing of its cells, files or labels."""

from dataclasses import replace

import msgspec
import pytest

from harness.access.doors import DOORS, knock
from harness.samples.echo_model import echo_model
from harness.samples.parcels import HEADER, changed, text
from harness.servers.receiver import receiving
from harness.worlds.http_world import HttpWorld
from harness.worlds.scored_models import ROWS, add_model, add_rows, evaluate, translation
from harness.worlds.world import ADMIN, ALICE, CAROL, DAVE, World
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.operations.evaluations.views import OTHER_ERROR, PARTNER_ERRORS
from polyshare.registry.operations.recovery.rebuild import rebuild

MARKER = "zyxwell"
PARTNERS_ADMIN = Caller("cora", {"other": Role.ADMIN})
# All that a partner gets besides the fields that don't depend on the dataset.
NOTHING = {"warnings": [], "parameters": {}} | dict.fromkeys(("trained_on", "target", "rows", "by", "details"))


@pytest.fixture
def world():
    return World(seed="evaluate only")


def grant(world, dataset, **terms):
    return world.govern("share", dataset.id, {"organisation": "other", "evaluate_only": {"evaluations": 9, **terms}})


def marked_rows(world):
    rows = changed(changed(ROWS, "town", MARKER, range(60)), "late", MARKER, range(4))
    files = {
        f"{MARKER}.csv": text([[MARKER, *row] for row in rows], ["ward", *HEADER]).encode(),
        "README.md": MARKER.encode(),
    }
    return world.dataset(files, name="scans", metadata={"note": MARKER})


@pytest.mark.slow
def test_no_route_shows_the_marker_to_the_partner(tmp_path):
    http = HttpWorld(tmp_path)
    http.use(settings=replace(http.world.ports.settings, webhook_destinations="127.0.0.1"))
    world, dataset = http.world, marked_rows(http.world)
    grant(world, dataset)
    echo = echo_model(tmp_path / "echo.onnx", X=("float64", 8)).read_bytes()
    models = {
        None: translation(),
        "inputs": translation(weight="ward"),  # the reader quotes the cell that is no number
        "labels": translation() | {"model.onnx": echo},
        "model": translation() | {"model.onnx": b"no model"},
    }
    with receiving() as receiver:
        http.call("webhooks", "POST", "/", {"url": receiver.url, "on": ["evaluated", "failed"]}, caller=CAROL)
        found = {
            problem: evaluate(world, add_model(world, CAROL, files), dataset, CAROL)
            for problem, files in models.items()
        }
        world.settle(sweeps=1)
    assert {problem: one.error for problem, one in found.items()} == {one: PARTNER_ERRORS.get(one) for one in models}
    assert all(msgspec.to_builtins(one).items() >= NOTHING.items() for one in found.values())
    assert {score.value == round(score.value, 2) and score.low is None for score in found[None].scores.values()} == {
        True
    }
    assert sorted(event["data"]["reason"] or "" for event in receiver.events) == sorted(
        one.error or "" for one in found.values()
    )
    assert MARKER in world.get("evaluate", f"/{found['inputs'].id}").error, "the owner gets the whole reason"

    seen = [body for _, body in receiver.requests]
    for caller in (CAROL, PARTNERS_ADMIN):
        token = http.token(caller)
        for asset in (dataset, found[None], found["inputs"]):
            values = dict.fromkeys(("id", "ref", "name", "rows", "scorer"), asset.id) | {"org": "acme"}
            values |= {"address": asset.address, "revision": asset.address[2:], "root": "0" * 64, "sha256": "0" * 64}
            values |= {"path": "evaluation.json", "kind": "models", "type": "model"}
            for route, door in DOORS.items():
                reply = knock(http, route, door, token, values)
                seen.append(reply.body)
                is_open = reply.status < 400 and not door.shows
                assert not is_open or route.startswith("evaluate GET"), route
        for name, path in (("catalogue", "/usage"), ("govern", "/audit"), ("query_status", "/")):
            seen.append(http.call(name, "GET", path, caller=caller).body)
        seen.append(http.call("page", "GET", "/assets/other%2Flate@1", caller=caller, query={"tab": "scores"}).body)
    assert b"rounded" in seen[-1]
    assert not [body for body in seen if MARKER.encode() in body.lower()]


def test_the_owner_sees_every_evaluation_but_not_the_model(world):
    dataset, model = add_rows(world), add_model(world, CAROL)
    grant(world, dataset)
    found = evaluate(world, model, dataset, CAROL)
    (listed,) = world.get("evaluate", f"/{dataset.id}/evaluations").evaluations
    assert (listed.id, listed.requested_by, listed.rows, listed.model, listed.translation) == (
        (found.id, "other", 150, None, None)
    )
    assert [one.withheld for one in world.get("fetch_asset", f"/{found.id}").lineage] == [False, True, False]
    assert world.readers(found.translation) == {"carol"}
    assert [entry.action for entry in world.get("govern", "/audit", ADMIN).entries[:2]] == ["register", "evaluate"]
    assert world.get("govern", f"/{dataset.id}/impact").fetched_by_users == []
    with pytest.raises(NotFound):
        world.get("evaluate", f"/{found.id}", DAVE)


def test_failed_evaluations_count_but_repeated_ones_do_not(world):
    dataset, good = add_rows(world), add_model(world, CAROL)
    broken = add_model(world, CAROL, translation(weight="missing"))
    grant(world, dataset, evaluations=3)
    for model in (good, good, broken, broken, good):
        evaluate(world, model, dataset, CAROL)
    world.govern("unshare", dataset.id, {"organisation": "other"})
    assert grant(world, dataset, evaluations=3).evaluate_only[0].used == 3
    world.lose_database()
    rebuild(world.ports)
    with pytest.raises(Forbidden, match=r"all of its evaluations \(3\)"):
        evaluate(world, broken, dataset, CAROL)
    assert world.get("evaluate", "/acme%2Fmarch/evaluations", CAROL).grant.used == 3


def test_a_partner_chooses_neither_groups_nor_labels_nor_few_rows(world):
    dataset, model = add_rows(world), add_model(world, CAROL, translation(target="town"))
    grant(world, dataset)
    for more in ({"by": "town"}, {"parameters": {"target": "price"}}):
        with pytest.raises(Forbidden, match="only readers"):
            evaluate(world, model, dataset, CAROL, **more)
    assert world.get("evaluate", f"/{evaluate(world, model, dataset, CAROL).id}").target == "late"
    asks_for_labels = add_model(world, CAROL, translation(weight="late"))
    assert evaluate(world, asks_for_labels, dataset, CAROL).error == PARTNER_ERRORS["inputs"]
    grant(world, dataset, least_rows=151)
    assert evaluate(world, model, dataset, CAROL).error == PARTNER_ERRORS["rows"]


def test_the_end_of_a_grant_stops_requests_and_waiting_jobs(world):
    dataset, model = add_rows(world), add_model(world, CAROL)
    terms = {"organisation": "other", "expires": world.clock.time + 50, "evaluate_only": {"evaluations": 5}}
    world.govern("share", dataset.id, terms)
    queued = world.post("evaluate", "/", {"model": model.id, "dataset": "acme/march"}, CAROL)
    world.clock.time += 60
    world.settle()
    assert world.get("evaluate", f"/{queued.id}", CAROL).error == OTHER_ERROR
    with pytest.raises(NotFound):
        evaluate(world, model, dataset, CAROL)
    grant(world, dataset)
    world.govern("revoke", dataset.id, {"reason": MARKER})
    with pytest.raises(Conflict, match="is revoked: ask"):
        evaluate(world, model, dataset, CAROL)


def test_a_member_of_two_partners_uses_the_grant_of_the_named_one(world):
    dataset, model = add_rows(world), add_model(world, CAROL)
    grant(world, dataset)
    world.govern("share", dataset.id, {"organisation": "aaa", "evaluate_only": {"evaluations": 1}})
    both = Caller("carol", {"aaa": Role.PUBLISHER, "other": Role.PUBLISHER})
    assert evaluate(world, model, dataset, both, organisation="other").requested_by == "other"


def test_a_grant_that_would_hide_nothing_is_refused(world):
    for asset, error in (
        (add_rows(world, visibility="public"), "can read"),
        (add_model(world, ALICE), "only datasets"),
    ):
        with pytest.raises(Invalid, match=error):
            grant(world, asset)


@pytest.mark.parametrize(("columns", "shown"), [({}, {}), ({"late": "text"}, {"target": "late"})])
def test_a_partner_sees_only_parameters_about_columns_and_only_with_the_columns(world, columns, shown):
    parameters = {"target": "late", "positive": MARKER, "missing": MARKER}
    granted = grant(world, add_rows(world), parameters=parameters, columns=columns)
    assert granted.evaluate_only[0].terms.parameters == parameters
    assert world.get("evaluate", "/acme%2Fmarch/evaluations", CAROL).grant.terms.parameters == shown


@pytest.mark.parametrize("ending", ["cancel", "revoke", "erase", "prune"])
def test_nothing_gives_an_evaluation_back_to_the_partner(world, ending):
    dataset, model, other = add_rows(world), add_model(world, CAROL), add_model(world, CAROL)
    grant(world, dataset, evaluations=1)
    queued = world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id}, CAROL)
    if ending != "cancel":
        world.settle()
    if ending == "prune":
        assert world.govern("prune", "other%2Flate", {"keep": 1, "confirm": [model.id]}, CAROL).versions
    else:
        bodies = {"cancel": {}, "revoke": {"reason": "wrong"}, "erase": {"confirm": queued.id}}
        world.govern(ending, queued.id, bodies[ending])
    for _ in range(2):
        world.settle(sweeps=1)
        with pytest.raises(Forbidden, match="all of its evaluations"):
            evaluate(world, other, dataset, CAROL)
        world.lose_database()
        rebuild(world.ports)

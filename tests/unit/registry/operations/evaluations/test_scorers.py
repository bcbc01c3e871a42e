"""Users' own scoring programs: their hash, their scores in requirements and rankings, and their readers."""

from dataclasses import replace

import pytest

from harness.clients.page_requests import tab
from harness.samples.costs import PROGRAM, cost_of_rule, holdout
from harness.samples.parcels import parcels
from harness.worlds import retrained
from harness.worlds.http_world import HttpWorld
from harness.worlds.scored_models import GOOD_ACCURACY, ROWS, add_bad_model, add_model, add_rows, evaluate
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, World, rebuilt
from polyshare.core.api import Score
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.operations.reading.log import log_piece

COST = cost_of_rule(ROWS)
WRITE = "import os; open(os.environ['SM_OUTPUT_DIR'] + '/metrics.json', 'w').write({!r})"


def add_holdout(world, caller=ALICE, rows=ROWS, **more):
    return world.dataset(holdout(rows), caller, name="march", **more)


def scorer(world, program=PROGRAM, caller=ALICE, registration=None, **changes):
    source = world.dataset({"score.py": program.encode()}, caller, **registration or {})
    return {"source": source.id, "model_inputs": "*.csv", "lower_is_better": ["cost"], **changes}


def require(world, dataset, caller=ADMIN, name="acme%2Flate", **terms):
    return world.govern("require", name, {"alias": "production", "dataset": dataset.id, **terms}, caller)


def promote(world, model, caller=ALICE):
    return world.govern("alias", model.id, {"alias": "production"}, caller)


def test_scores_show_their_program_and_are_not_taken_for_built_in_metrics(world):
    model, dataset, costs = add_model(world), add_holdout(world), scorer(world)
    found = evaluate(world, model, dataset, scorer=costs)
    short = found.scorer.hash[:12]
    assert list(found.scores) == [f"accuracy@{short}", f"cost@{short}", f"missed@{short}"]
    assert found.score("cost") == Score(COST)
    assert found.score(f"accuracy@{short}").value == pytest.approx(GOOD_ACCURACY)
    assert (found.score("accuracy"), found.rows, found.scorer.source) == (None, len(ROWS), costs["source"])
    assert evaluate(world, model, dataset, scorer=costs).id == found.id
    assert rebuilt(world).get("evaluate", f"/{found.id}") == found

    require(world, dataset, where=["accuracy>=0.5"])
    with pytest.raises(Conflict, match="has no evaluation yet"):
        promote(world, model)


def test_the_hash_covers_all_that_can_change_a_score(world):
    add_model(world)
    dataset = add_holdout(world)

    def hash_of(program):
        return require(world, dataset, scorer=program, no_worse=["cost"]).requirements[0].scorer.hash

    first = scorer(world)
    assert hash_of(first) == hash_of(scorer(world, higher_is_better=["accuracy"]))
    wheels = world.dataset({"extra-1.0-py3-none-any.whl": b"wheel"}, name=None)
    changes = {"parameters": {"missed": 1}, "model_inputs": "parcels.csv", "image": "uv:torch", "packages": wheels.id}
    others = [scorer(world, PROGRAM + "#"), *(first | {name: value} for name, value in changes.items())]
    assert len({hash_of(program) for program in (first, *others)}) == 6
    with pytest.raises(Conflict, match="has the hash"):
        hash_of(first | {"hash": "0" * 64})


def test_a_requirement_counts_only_its_own_program_in_its_own_direction(database):
    world = World(settings={"database": database})
    good, bad, dataset = add_model(world), add_bad_model(world), add_holdout(world)
    promote(world, good)
    require(world, dataset, scorer=scorer(world), where=["cost<=100000"], no_worse=["cost"])
    evaluate(world, bad, dataset, scorer=scorer(world, WRITE.format('{"cost": 0}')))
    with pytest.raises(Conflict, match="evaluate acme/late@2 --dataset acme/march@1 --wait --for-alias production"):
        promote(world, bad)
    evaluate(world, good, dataset, BOB, for_alias="production")
    evaluate(world, bad, dataset, scorer=scorer(world, lower_is_better=[], higher_is_better=["cost"]))
    with pytest.raises(Conflict, match=rf"is worse than the cost@\w{{12}} of acme/late@1 \({COST}\)"):
        promote(world, bad)

    require(world, dataset, scorer=scorer(world), where=[f"cost<{COST}"])
    equal = add_model(world)
    evaluate(world, equal, dataset, for_alias="production")
    with pytest.raises(Conflict, match=f"is not < {COST}"):
        promote(world, equal)
    (required,) = require(world, dataset, scorer=scorer(world), where=[f"cost<={COST}"]).requirements
    (earned,) = promote(world, equal, ADMIN).moves[0].scores
    assert earned.scores[required.scorer.label("cost")] == COST
    with pytest.raises(NotFound, match="no requirement"):
        evaluate(world, equal, dataset, for_alias="staging")


def test_each_program_has_a_ranking_of_its_own(tmp_path):
    http = HttpWorld(tmp_path)
    world = http.world
    bad, good, dataset, costs = add_bad_model(world), add_model(world), add_holdout(world), scorer(world)
    costs["higher_is_better"] = ["accuracy"]
    for model in (bad, good):
        found = evaluate(world, model, dataset, scorer=costs)
    other = evaluate(world, bad, dataset, scorer=costs | {"parameters": {"missed": 0}})

    def rankings(sort):
        board = world.get("evaluate", f"/{dataset.id}/leaderboard?sort={sort}")
        return [(one.metric, [(at.rank, at.evaluation.model) for at in one.places]) for one in board.rankings]

    for name in ("cost", "accuracy"):
        both = found.scorer.label(name), [(1, "acme/late@2"), (2, "acme/late@1")]
        assert rankings(name) == [both, (other.scorer.label(name), [(1, "acme/late@1")])]
    with pytest.raises(Invalid, match="use a named score: accuracy, cost"):
        rankings("missed")
    with pytest.raises(Invalid, match="unknown metric"):
        rankings("price")
    page = tab(http, dataset.id, "leaderboard")
    assert page.count("the scoring program") == 2
    assert "Baseline" not in page
    for asset in (found.id, good.id):
        assert found.scorer.label("cost") in tab(http, asset, "scores")


def test_a_revoked_program_proves_nothing_and_a_required_one_is_not_pruned(world):
    model, dataset = add_model(world), add_holdout(world)
    costs = scorer(world, registration={"name": "costs"})
    scorer(world, PROGRAM + "#", registration={"name": "costs"})
    assert world.govern("prune", "acme%2Fcosts", {"keep": 1}, ADMIN).versions
    require(world, dataset, scorer=costs, no_worse=["cost"])
    assert not world.govern("prune", "acme%2Fcosts", {"keep": 1}, ADMIN).versions

    evaluate(world, model, dataset, scorer=costs)
    world.govern("revoke", costs["source"], {"reason": "wrong prices"})
    with pytest.raises(Conflict, match="its scoring program was revoked"):
        promote(world, model)
    ((place,),) = (one.places for one in world.get("evaluate", f"/{dataset.id}/leaderboard").rankings)
    assert (place.rank, place.evaluation.revoked) == (None, ["program"])


def test_a_rule_promotes_by_the_scores_of_the_required_program(world):
    retrained.prepare(world, is_good=False)
    world.govern("unrequire", retrained.NAME, {"alias": "production"}, ADMIN)
    require(world, add_holdout(world, ADMIN), scorer=scorer(world), no_worse=["cost"])
    ended = retrained.night(world)
    (score,) = ended.scores
    assert (ended.outcome, score.value, score.metric[:5]) == ("promoted", COST, "cost@")
    assert score.previous > COST
    assert retrained.night(world, is_good=False).outcome == "not good enough"

    ended = retrained.night(world, rows=[*parcels(200, 9), *ROWS[:60]])
    assert ended.outcome == "needs approval"
    assert "trained on some of its input files, so the scores are void" in ended.reason
    found = world.get("evaluate", f"/{ended.scores[0].evaluation}")
    assert found.warnings == ["the scores are void, because the model was trained on 1 of its 1 input files"]
    assert retrained.night(world, rows=parcels(200, 9)).outcome == "promoted"


@pytest.mark.parametrize(
    ("program", "error"),
    [
        ("raise SystemExit('secret')", "the scoring program failed: it exited with 1 (its log says why)"),
        ("", "wrote no finite number for cost"),
        (WRITE.format('{"cost": NaN, "secret": 1}'), "wrote no finite number for cost"),
        (WRITE.format('{"cost": true}'), "wrote no finite number for cost"),
        (WRITE.format("secret"), "wrote no valid metrics.json"),
    ],
)
def test_a_program_without_a_finite_score_fails_and_is_not_quoted(world, program, error):
    found = evaluate(world, add_model(world), add_holdout(world), scorer=scorer(world, program))
    assert (found.state, found.scores) == ("failed", {})
    assert error in found.error
    assert "secret" not in found.error


def test_other_values_are_left_out_with_a_warning(world):
    program = WRITE.format('{"cost": 1, "by": {"town": 2}, "a b": 3, "ratio": Infinity}')
    found = evaluate(world, add_model(world), add_holdout(world), scorer=scorer(world, program))
    assert found.scores == {found.scorer.label("by_town"): Score(2), found.scorer.label("cost"): Score(1)}
    assert found.warnings[0].startswith("left out of metrics.json: 2 values")


def test_each_input_file_gets_an_answer_or_fails_the_evaluation(world):
    model, dataset = add_model(world), add_holdout(world)
    assert "match none of" in evaluate(world, model, dataset, scorer=scorer(world, model_inputs="images")).error
    assert "late.txt" in evaluate(world, model, dataset, scorer=scorer(world, model_inputs="*")).error


def test_incomplete_requests_are_refused(world):
    model, dataset, costs = add_model(world), add_holdout(world), scorer(world)
    refusals = {
        "needs a source": {"source": None},
        "the files that the model gets": {"model_inputs": ""},
        "name a score": {"lower_is_better": []},
        "named twice": {"higher_is_better": ["cost"]},
        "can't name a score": {"lower_is_better": ["a b"]},
        "uv: environment": {"image": "oci:example.org/scorer"},
        "has no file 'other.py'": {"program": "other.py"},
    }
    for message, changes in refusals.items():
        with pytest.raises(Invalid, match=message):
            evaluate(world, model, dataset, scorer=costs | changes)
    with pytest.raises(Invalid, match="only the built-in metrics"):
        evaluate(world, model, dataset, scorer=costs, by="town")
    with pytest.raises(Invalid, match="named scores cost, but not 'f1'"):
        require(world, dataset, scorer=costs, no_worse=["f1"])
    with pytest.raises(NotFound):
        evaluate(world, model, dataset, scorer=scorer(world, caller=CAROL))


def test_a_partner_gets_only_the_rounded_scores_that_the_owner_has_named(world):
    dataset, model = add_holdout(world), add_model(world, CAROL)

    def share(program, **terms):
        terms = {"evaluations": 9, "scorer": program | {"parameters": {"missed": 1234}}, **terms}
        world.govern("share", dataset.id, {"organisation": "other", "evaluate_only": terms})

    share(scorer(world))
    with pytest.raises(Forbidden, match="chooses its scoring program"):
        evaluate(world, model, dataset, CAROL, scorer=scorer(world, caller=CAROL))
    found = evaluate(world, model, dataset, CAROL)
    exact = cost_of_rule(ROWS, 1234)
    assert found.scores == {found.scorer.label("cost"): Score(float(f"{exact:.2g}"))}
    assert world.get("evaluate", f"/{found.id}").score("cost").value == exact != found.score("cost").value
    listed = world.get("evaluate", f"/{dataset.id}/evaluations", CAROL)
    assert listed.grant.terms.scorer == found.scorer
    assert (found.scorer.source, found.scorer.parameters, found.scorer.model_inputs) == (None, {}, "")

    partner = replace(CAROL, organisations={"other": ADMIN.organisations["acme"]})
    (required,) = require(world, dataset, partner, "other%2Flate", where=[f"cost<={exact * 2}"]).requirements
    assert required.scorer == found.scorer
    assert promote(world, model, partner).moves[0].scores[0].scores == {
        found.scorer.label("cost"): float(f"{exact:.2g}")
    }

    share(scorer(world, "raise SystemExit('secret')"))
    assert evaluate(world, model, dataset, CAROL).error == "the owner's scoring program failed on the model's answers"
    share(scorer(world), least_rows=len(ROWS) + 1)
    assert "fewer labelled rows" in evaluate(world, model, dataset, CAROL).error


def test_the_log_needs_the_model_and_the_dataset(database):
    world = World(settings={"database": database})
    dataset = add_holdout(world, visibility="public")
    model = add_model(world, CAROL)
    found = evaluate(world, model, dataset, CAROL, scorer=scorer(world, caller=CAROL))
    seen_by_owner = world.get("evaluate", f"/{found.id}")
    assert (seen_by_owner.scores, seen_by_owner.scorer.source) == (found.scores, None)
    assert log_piece(world.ports, CAROL, found.id, 0).size == 0

    found = evaluate(world, model, dataset, CAROL, scorer=scorer(world, registration={"visibility": "public"}))
    with pytest.raises(Forbidden, match="only readers of the model"):
        log_piece(world.ports, ALICE, found.id, 0)


def test_a_program_gets_closed_pods_and_is_trusted_only_if_it_is_the_users_own(world):
    model, dataset, rows = add_model(world), add_holdout(world), add_rows(world, name="april")
    world.ports = replace(world.ports, settings=replace(world.ports.settings, personal_user="alice"))

    def needs(caller, **body):
        world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id, **body}, caller)
        while world.deliver():
            pass
        _, job = world.runner.queue.popitem()
        return job.is_trusted, bool(job.own_runs)

    assert needs(BOB, dataset=rows.id) == (True, True)
    assert needs(ALICE, scorer=scorer(world)) == (True, False)
    assert needs(BOB, scorer=scorer(world)) == needs(ALICE, scorer=scorer(world, caller=BOB)) == (False, False)

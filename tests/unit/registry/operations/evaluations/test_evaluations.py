"""Requests, readers and leaderboards, with the real evaluator."""

from contextlib import suppress

import pytest

from harness.samples.parcels import changed, text
from harness.worlds.http_world import HttpWorld
from harness.worlds.scored_models import (
    GOOD_ACCURACY,
    ROWS,
    add_bad_model,
    add_model,
    add_rows,
    evaluate,
    translation,
    with_released_metrics,
)
from harness.worlds.world import ADMIN, ALICE, CAROL, EVERYBODY, IMAGE, rebuilt_on
from polyshare.core.disk.progress import Silent
from polyshare.errors import Conflict, Invalid, NotFound
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import rebuild


def viewers(world, evaluation):
    found = set()
    for caller in EVERYBODY:
        with suppress(NotFound):
            world.get("evaluate", f"/{evaluation.id}", caller)
            found.add(caller.subject)
    return found


def test_an_evaluation_has_scores_intervals_a_baseline_and_groups(world):
    found = evaluate(world, add_model(world), add_rows(world), by="town")
    accuracy = found.scores["accuracy"]
    assert (found.state, found.finished, found.rows, found.target) == ("evaluated", True, 150, "late")
    assert (found.model, found.dataset, found.warnings) == ("acme/late@1", "acme/march@1", [])
    assert accuracy.baseline < accuracy.low < accuracy.value == pytest.approx(GOOD_ACCURACY)
    assert found.details.scores == found.scores
    assert sum(group.rows for group in found.details.groups) == sum(map(sum, found.details.counts["confusion"])) == 150


def test_the_same_request_gives_the_same_evaluation_unless_it_failed(world):
    model, dataset = add_model(world), add_rows(world)
    assert evaluate(world, model, dataset).id == evaluate(world, model, dataset, seconds=99).id
    assert evaluate(world, model, dataset).id != evaluate(world, model, dataset, by="town").id
    first, second = (evaluate(world, model, dataset, by="missing") for _ in range(2))
    assert (first.id != second.id, first.state, "missing" in first.error) == (True, "failed", True)


def test_only_the_folder_test_is_scored(world):
    files = {"train/a.csv": text(ROWS).encode(), "test/a.csv": text(ROWS[50:]).encode()}
    found = evaluate(world, add_model(world), world.dataset(files))
    assert (found.rows, found.scores["accuracy"].value) == (100, 1)


def test_a_datasets_owner_can_erase_its_evaluations_and_erased_models_leave_the_ranking(world):
    dataset, model = add_rows(world, visibility="public"), add_model(world)
    foreign, own = evaluate(world, add_model(world, CAROL), dataset, CAROL), evaluate(world, model, dataset)
    for asset in (foreign, model):
        world.govern("erase", asset.id, {"confirm": asset.id})
    (listed,) = world.get("evaluate", f"/{dataset.id}/evaluations").evaluations
    assert (listed.id, listed.erased) == (own.id, ["model"])
    assert world.get("evaluate", f"/{dataset.id}/leaderboard").rankings == []


def test_requests_for_other_things_are_refused(world):
    model, dataset = add_model(world), add_rows(world)
    evaluation, untranslated = evaluate(world, model, dataset), world.imported()
    for first, second, error in [
        (dataset, dataset, "only models"),
        (model, model, "not a dataset"),
        (evaluation, dataset, "is an evaluation"),
        (untranslated, dataset, "no ONNX translation"),
    ]:
        with pytest.raises((Invalid, Conflict), match=error):
            evaluate(world, first, second)
    with pytest.raises(Invalid, match="no parameter 'traget'"):
        evaluate(world, model, dataset, parameters={"traget": "late"})
    with pytest.raises(Invalid, match="is an evaluation"):
        world.post("register_model", "/", {"inputs": {"base": evaluation.id}, "image": IMAGE})


@pytest.mark.parametrize(
    ("of_model", "of_dataset", "expected"),
    [
        ("public", "public", {"alice", "bob", "rita", "ada", "carol", "dave", ""}),
        ("public", "organisation", {"alice", "bob", "rita", "ada"}),
        ("private", "public", {"alice", "ada"}),  # ada governs the dataset
    ],
)
def test_its_readers_can_read_both_inputs_or_govern_the_dataset(world, of_model, of_dataset, expected):
    found = evaluate(world, add_model(world, visibility=of_model), add_rows(world, visibility=of_dataset))
    assert viewers(world, found) == world.readers(found.id) == expected
    for action, body in (("visibility", {"visibility": "public"}), ("share", {"organisation": "other"})):
        with pytest.raises(Invalid, match="readers of both"):
            world.govern(action, found.id, body)


def test_lists_and_lineages_leave_evaluations_out(world):
    dataset = add_rows(world)
    found = evaluate(world, add_model(world), dataset)
    assert found.id not in [one.id for one in world.get("catalogue", "/").assets]
    assert world.get("catalogue", f"/{dataset.id}/lineage").children == []


def test_revocations_show_in_evaluations_and_leaderboards(world):
    model, dataset = add_model(world), add_rows(world)
    found = evaluate(world, model, dataset)
    evaluate(world, add_bad_model(world), dataset)
    affected = world.govern("revoke", model.id, {"reason": "backdoor"}).descendants
    assert found.id in [one.id for one in affected]
    (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    assert [(one.rank, one.evaluation.model) for one in ranking.places] == [(1, "acme/late@2"), (None, "acme/late@1")]
    world.govern("revoke", dataset.id, {"reason": "wrong labels"})
    assert world.get("evaluate", f"/{found.id}").revoked == ["model", "dataset"]
    assert status(world.ports, ALICE, found.id).sources_revoked
    with pytest.raises(Conflict, match="backdoor"):
        evaluate(world, model, dataset, by="town")


def test_a_leaderboard_ranks_readable_models_and_shows_overlapping_intervals(world):
    dataset = add_rows(world, visibility="public")
    for model in (add_bad_model(world), add_model(world), add_model(world)):
        evaluate(world, model, dataset)
    evaluate(world, model, dataset, by="town")
    hidden = evaluate(world, add_model(world, CAROL), dataset, CAROL)
    (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard?sort=f1").rankings
    places = [(one.rank, one.evaluation.model, one.overlaps) for one in ranking.places]
    assert (ranking.metric, places) == ("f1", [(1, "acme/late@2", []), (1, "acme/late@3", []), (3, "acme/late@1", [])])
    assert world.get("evaluate", f"/{dataset.id}/leaderboard").hidden == 1
    with pytest.raises(Invalid, match="no model has the metric r2"):
        world.get("evaluate", f"/{dataset.id}/leaderboard?sort=r2")
    newest = world.get("evaluate", f"/{dataset.id}/evaluations").evaluations[0]
    assert (newest.id, newest.model, newest.translation, newest.requested_by) == (hidden.id, None, None, "other")

    few = add_rows(world, rows=ROWS[10:18], name="few")
    for version in (1, 2):
        evaluate(world, status(world.ports, ALICE, f"acme/late@{version}"), few)
    (ranking,) = world.get("evaluate", f"/{few.id}/leaderboard").rankings
    assert [one.overlaps for one in ranking.places] == [[], [1]]


def test_scores_on_other_labels_get_a_ranking_of_their_own(world):
    rows = [[*row, other[-1]] for row, other in zip(ROWS, changed(ROWS, "late", "no", range(70)), strict=True)]
    table = text(rows, ["town", "shipped", "weight", "price", "late", "lost"])
    model, dataset = add_model(world), world.dataset({"a.csv": table.encode()})
    for parameters in ({}, {"target": "lost"}):
        evaluate(world, model, dataset, parameters=parameters)
    rankings = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    assert sorted(ranking.places[0].evaluation.target for ranking in rankings) == ["late", "lost"]


def test_models_that_leave_out_different_rows_are_not_ranked_together(world):
    dataset = add_rows(world, rows=changed(changed(ROWS, "late", "lost", range(9)), "late", "gone", range(9, 18)))
    for word in ("lost", "gone"):
        evaluate(world, add_model(world, files=translation(reading={"parameters": {"missing": word}})), dataset)
    evaluate(world, add_model(world), dataset, parameters={"missing": "lost"})
    rankings = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    found = [(one.places[0].evaluation.reading, len(one.places)) for one in rankings]
    assert found == [({"missing": "lost"}, 2), ({"missing": "gone"}, 1)]


def test_a_leaderboard_never_compares_the_scores_of_different_positive_classes(world):
    dataset = add_rows(world)
    for positive in ("yes", "no"):
        evaluate(world, add_model(world, files=translation(positive=positive)), dataset)
    (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    assert set(ranking.columns) == {"accuracy", "balanced_accuracy", "f1", "roc_auc"}
    rankings = world.get("evaluate", f"/{dataset.id}/leaderboard?sort=recall").rankings
    assert sorted(place.evaluation.positive for (place,) in (one.places for one in rankings)) == ["no", "yes"]


def test_a_leaderboard_ranks_by_the_new_metrics_and_by_those_of_a_class(world):
    dataset = add_rows(world)
    bad, good = (evaluate(world, model, dataset) for model in (add_bad_model(world), add_model(world)))
    assert (good.positive, [one.name for one in good.classes]) == ("yes", ["no", "yes"])
    assert good.score("recall:YES") == good.scores["recall"] != good.score("recall:no")
    for metric in ("roc_auc", "average_precision", "precision", "recall:no"):
        (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard?sort={metric}").rankings
        assert ranking.metric == metric
        assert [one.evaluation.scores[metric] for one in ranking.places] == [good.score(metric), bad.score(metric)]
    with pytest.raises(Invalid, match="the classes with scores are 'no', 'yes'"):
        world.get("evaluate", f"/{dataset.id}/leaderboard?sort=recall:perhaps")
    with pytest.raises(Invalid, match="unknown metric"):
        world.get("evaluate", f"/{dataset.id}/leaderboard?sort=f1:yes")


def test_evaluations_with_fewer_metrics_share_a_ranking_in_which_each_keeps_its_scores(world):
    dataset = add_rows(world)
    new, old = evaluate(world, add_model(world), dataset), evaluate(world, add_bad_model(world), dataset)
    with_released_metrics(world, old)
    (ranking,) = world.get("evaluate", f"/{dataset.id}/leaderboard").rankings
    first, second = ranking.places
    assert first.evaluation.scores == first.scores == ranking.columns == new.scores
    assert list(second.evaluation.scores) == ["accuracy", "balanced_accuracy", "f1"]
    rankings = world.get("evaluate", f"/{dataset.id}/leaderboard?sort=roc_auc").rankings
    assert [(one.metric, one.places[0].evaluation.id) for one in rankings] == [
        ("roc_auc", new.id),
        ("accuracy", old.id),
    ]


def test_details_have_all_metrics_even_if_a_group_lacks_some(world):
    found = evaluate(world, add_model(world), add_rows(world), by="late")
    assert ["roc_auc" in group.scores for group in found.details.groups] == [False, False]  # each has one class
    assert "roc_auc" in found.details.scores
    assert found.details.scores == found.scores


def test_a_list_says_when_it_ranks_scores_from_different_rows(world):
    for accuracy in (0.8, 0.9):
        world.imported({"model.bin": b"%f" % accuracy}, metadata={"accuracy": accuracy, "layers": 2})
    assert "different rows" in world.get("catalogue", "/?sort=accuracy").notice
    assert world.get("catalogue", "/?sort=layers").notice is None


def test_an_evaluation_keeps_its_dataset_from_pruning_but_not_its_model(world):
    evaluate(world, add_model(world), add_rows(world))
    add_model(world)
    add_rows(world, rows=ROWS[1:])
    pruned = [world.govern("prune", f"acme%2F{name}", {"keep": 1}, ADMIN).versions for name in ("late", "march")]
    assert list(map(len, pruned)) == [1, 0]


def test_evaluations_survive_the_loss_of_the_database(world, tmp_path):
    model, dataset = add_model(world, CAROL), add_rows(world, visibility="public")
    before = evaluate(world, model, dataset, CAROL)
    queued = world.post("evaluate", "/", {"model": model.id, "dataset": dataset.id, "by": "town"}, CAROL)
    world.runner.queue.clear()
    world.catalogue = SqlCatalogue(f"sqlite:///{tmp_path}/new.sqlite")  # a file, because `check` uses threads
    world.ports = rebuilt_on(world.ports, world.catalogue)
    rebuild(world.ports)
    world.settle(sweeps=1)
    assert world.get("evaluate", f"/{before.id}", CAROL) == before
    assert world.get("evaluate", f"/{queued.id}", CAROL).scores == before.scores
    world.govern("visibility", dataset.id, {"visibility": "private"})  # its registrant can't read it any more
    assert check_registry(world.ports, CheckTally(), Silent()) == []


def test_pages_show_the_leaderboard_a_models_scores_and_the_details(tmp_path):
    http = HttpWorld(tmp_path)
    model, dataset = add_model(http.world), add_rows(http.world, rows=changed(ROWS, "town", "<b>Ashby", {1}))
    found = evaluate(http.world, model, dataset, by="town")

    def page(asset, **query):
        reply = http.call("page", "GET", f"/assets/{asset.id}", caller=ALICE, query=query)
        assert reply.status == 200
        return reply.body.decode()

    assert "acme/late@1</a>" in page(dataset, tab="leaderboard", sort="f1")
    assert "sort=recall%3Ayes" in page(dataset, tab="leaderboard", sort="precision:no")
    assert "accuracy 0.92 <small>" in page(model, tab="scores")
    assert ("Confusion matrix" in page(found), "&lt;b&gt;Ashby" in page(found)) == (True, True)
    marked = add_rows(http.world, rows=changed(ROWS, "late", "<i>lost", {1, 2}), name="marked")
    shown = page(evaluate(http.world, model, marked)) + page(marked, tab="leaderboard", sort="recall:<i>lost")
    assert ("By class" in shown, "&lt;i&gt;lost" in shown, "<i>" in shown) == (True, True, False)
    older = add_rows(http.world, name="older")
    with_released_metrics(http.world, evaluate(http.world, model, older))
    assert "acme/late@1</a>" in page(older, tab="leaderboard")  # it has no classes, like a regression
    for tab in ("card", "files", "training", "lineage", "settings"):
        page(found, tab=tab)

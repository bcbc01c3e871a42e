"""Aliases that require an evaluation, behind every door."""

import pytest

from harness.samples.parcels import HEADER, changed, text
from harness.worlds.scored_models import (
    ROWS,
    add_bad_model,
    add_model,
    add_rows,
    evaluate,
    retrained,
    translation,
    with_released_metrics,
)
from harness.worlds.vouched_registry import vouched_registry
from harness.worlds.world import ADMIN, ALICE, CAROL, World, rebuilt
from polyshare.client.profile import save_profile
from polyshare.core.api import Score
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.operations.recovery.rebuild import rebuild


def require(world, dataset, caller=ADMIN, **terms):
    return world.govern("require", "acme%2Flate", {"alias": "production", "dataset": dataset.id, **terms}, caller)


def promote(world, model):
    return world.govern("alias", model.id, {"alias": "production"})


def test_a_bound_needs_an_evaluation_that_meets_it(world):
    good, bad, dataset = add_model(world), add_bad_model(world), add_rows(world)
    require(world, dataset, where=["f1>=0.9"])
    with pytest.raises(Conflict, match="Run: polyshare evaluate acme/late@1 --dataset acme/march@1 --wait"):
        promote(world, good)
    for model in (good, bad):
        evaluate(world, model, dataset)
    with pytest.raises(Conflict, match=r"the f1 of acme/late@2 \(0\.\d+\) is not >= 0.9"):
        promote(world, bad)
    with pytest.raises(Conflict, match="has a requirement"):  # MLflow would serve it as the stage Production
        world.govern("alias", bad.id, {"alias": "stage.production"})
    assert promote(world, good).moves[0].version == 1
    assert world.govern("alias", bad.id, {"alias": "staging"}).moves[0].version == 2


def test_no_worse_compares_with_the_last_holder_even_after_a_removal(world):
    good, bad, equal, dataset = add_model(world), add_bad_model(world), add_model(world), add_rows(world)
    promote(world, good)
    require(world, dataset, no_worse=["accuracy"])
    for model in (bad, equal):
        evaluate(world, model, dataset)
    with pytest.raises(Conflict, match="acme/late@1 has no evaluation"):
        promote(world, equal)
    evaluate(world, good, dataset)
    world.govern("unalias", "acme%2Flate@production", {})
    with pytest.raises(Conflict, match="is worse than the accuracy of acme/late@1"):
        promote(world, bad)
    promote(world, equal)
    world.govern("revoke", equal.id, {"reason": "backdoor", "same_files": "this"})
    with pytest.raises(Conflict, match="is worse than the accuracy of acme/late@1"):
        promote(world, bad)
    assert promote(world, good).moves[0].version == 1


@pytest.mark.parametrize("terms", [{"no_worse": ["f1"]}, {"where": ["f1>=0.9"]}])
def test_a_rollback_needs_no_scores(world, terms):
    bad, good, other, dataset = add_bad_model(world), add_model(world), add_bad_model(world), add_rows(world)
    promote(world, bad)
    require(world, dataset, **terms)
    for model in (bad, good, other):
        evaluate(world, model, dataset)
    promote(world, good)
    world.govern("alias", other.id, {"alias": "staging"})
    with pytest.raises(Conflict, match="has a requirement"):
        promote(world, other)
    assert promote(world, bad).moves[0].version == 1
    promote(world, good)
    world.govern("revoke", bad.id, {"reason": "backdoor", "same_files": "this"})
    with pytest.raises(Conflict, match="is revoked"):
        promote(world, bad)


@pytest.mark.parametrize("was_pinned", [True, False])
def test_a_rollback_serves_the_translation_that_the_alias_served(world, was_pinned):
    first, second, dataset = add_model(world), add_model(world), add_rows(world)
    served = world.get("query_status", f"/{first.id}").translation
    promote(world, first)
    if not was_pinned:
        promote(world, second)
    require(world, dataset, where=["f1>=0.9"])
    evaluate(world, second, dataset)
    promote(world, second)
    unscored = world.post("translate", "/", {"model": first.id, "opset": 15})
    world.settle()
    assert world.get("query_status", f"/{first.id}").translation == unscored.id
    promote(world, first)
    assert world.get("query_status", f"/{first.id}").translation == served


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_a_rollback_ignores_a_translation_that_ended_after_the_alias_left(world, is_rebuilt):
    first, second, dataset = add_model(world), add_model(world), add_rows(world)
    served = world.get("query_status", f"/{first.id}").translation
    promote(world, first)
    world.post("translate", "/", {"model": first.id, "opset": 15})
    promote(world, second)
    world.settle()
    require(world, dataset, where=["f1>=0.9"])
    if is_rebuilt:
        rebuilt(world).settle()
    promote(world, first)
    assert world.get("query_status", f"/{first.id}").translation == served


@pytest.mark.parametrize("action", ["revoke", "erase"])
@pytest.mark.parametrize("was_served", [True, False])
def test_a_rollback_needs_scores_only_if_the_served_translation_is_recalled(world, action, was_served):
    first, second, dataset = add_model(world), add_model(world), add_rows(world)
    older = world.get("query_status", f"/{first.id}").translation
    served = world.post("translate", "/", {"model": first.id, "opset": 15}).id
    world.settle()
    promote(world, first)
    promote(world, second)
    require(world, dataset, where=["f1>=0.9"])
    recalled = served if was_served else older
    world.govern(action, recalled, {"reason": "wrong"} if action == "revoke" else {"confirm": recalled}, ADMIN)
    if was_served:
        with pytest.raises(Conflict, match="has no evaluation"):
            promote(world, first)
        evaluate(world, first, dataset)
    promote(world, first)
    assert world.get("query_status", f"/{first.id}").translation == (older if was_served else served)


def test_no_worse_skips_a_holder_of_revoked_data(world):
    source, dataset = world.dataset(), add_rows(world)
    poisoned, clean = add_model(world, trained_on=[source.id]), add_model(world, files=retrained(weight="price"))
    promote(world, poisoned)
    require(world, dataset, no_worse=["accuracy"])
    for model in (poisoned, clean):
        evaluate(world, model, dataset)
    world.govern("revoke", source.id, {"reason": "poisoned"})
    assert promote(world, clean).moves[0].version == 2


def test_a_model_chooses_neither_its_rows_nor_another_translation(world):
    choosy = add_model(world, files=translation(reading={"parameters": {"missing": "lost"}}))
    dataset = add_rows(world, rows=changed(ROWS, "late", "lost", range(40)))
    assert evaluate(world, choosy, dataset).rows == len(ROWS) - 40
    require(world, dataset, where=["accuracy>0.5"])
    with pytest.raises(Conflict, match="chose the scored rows or labels, with --param missing=lost"):
        promote(world, choosy)
    require(world, dataset, where=["accuracy>0.5"], parameters={"missing": "lost"})
    evaluate(world, choosy, dataset, parameters={"missing": "lost"})
    promote(world, choosy)
    other = {"model": choosy.id, "opset": 15}
    with pytest.raises(Forbidden, match="only an admin"):
        world.post("translate", "/", other)
    world.post("translate", "/", other, ADMIN)


def test_a_model_cannot_meet_a_bound_with_a_positive_class_of_its_own(world):
    model, dataset = add_model(world, files=translation(positive="no")), add_rows(world)
    evaluate(world, model, dataset)
    require(world, dataset, where=["recall>0.5"])
    with pytest.raises(Conflict, match="with --param positive=no"):
        promote(world, model)
    require(world, dataset, where=["accuracy>0.5", "recall:yes>0.5"])
    assert promote(world, model).moves[0].version == 1


def test_a_parameter_of_the_training_that_changes_no_label_does_not_matter(world):
    model, dataset = add_model(world, files=translation(reading={"parameters": {"missing": "-200"}})), add_rows(world)
    require(world, dataset, where=["accuracy>0.5"])
    assert evaluate(world, model, dataset).inherited == {}
    assert promote(world, model).moves[0].version == 1


def test_a_bound_can_name_a_class_with_any_characters(world):
    good, bad = add_model(world), add_bad_model(world)
    dataset = add_rows(world, rows=changed(ROWS, "late", ">50K, net", {1, 2}))
    for model in (good, bad):
        evaluate(world, model, dataset)
    (held,) = require(world, dataset, where=["recall:no>=0.8, precision:>50K, net >= 0"]).requirements
    assert held.where == ["recall:no>=0.8", "precision:>50K, net>=0"]
    with pytest.raises(Conflict, match=r"the recall:no of acme/late@2 \([.\d]+\) is not >= 0.8"):
        promote(world, bad)
    promote(world, good)
    require(world, dataset, no_worse=["roc_auc", "precision:no"])
    with pytest.raises(Conflict, match="is worse than the roc_auc of acme/late@1"):
        promote(world, bad)
    require(world, dataset, where=["recall>0.5"])
    with pytest.raises(Conflict, match="don't have exactly two classes, so name one, as in recall:no"):
        promote(world, bad)


@pytest.mark.parametrize(
    "terms", [{"where": ["recall:yse>=0.8"]}, {"no_worse": ["precision:yse"]}, {"parameters": {"positive": "yse"}}]
)
def test_a_class_that_the_model_lacks_is_refused(world, terms):
    _, dataset = add_model(world), add_rows(world)
    with pytest.raises(Invalid, match=r"acme/late@1 has no class 'yse', only 'no', 'yes'\. If acme/march@1 has"):
        require(world, dataset, **{"where": ["f1>0.5"], **terms})
    assert not world.govern("alias", "acme%2Flate", {"alias": "production"}).requirements
    require(world, dataset, where=["recall:YES>=0.8"], parameters={"positive": "no"})


def test_after_an_evaluation_the_labels_of_the_dataset_decide_which_classes_exist(world):
    model, dataset = add_model(world), add_rows(world, rows=changed(ROWS, "late", {"yes": "1", "no": "0"}.get))
    evaluate(world, model, dataset)
    require(world, dataset, where=["recall:1>=0.8"])
    with pytest.raises(Invalid, match="acme/march@1 has no class 'yes' with scores, only '0', '1'"):
        require(world, dataset, where=["recall:yes>=0.8"])


def test_an_evaluation_that_is_older_than_a_metric_says_how_to_get_it(world):
    model, dataset = add_model(world), add_rows(world)
    with_released_metrics(world, evaluate(world, model, dataset))
    require(world, dataset, where=["roc_auc>0.8"])
    with pytest.raises(
        Conflict, match=r"has no roc_auc: an older evaluation .* run: polyshare evaluate acme/late@1 --"
    ):
        promote(world, model)


def test_a_partner_gets_no_class_in_its_scores_its_rankings_or_its_requirements(world):
    model, dataset = add_model(world), add_rows(world, CAROL)
    world.govern("share", dataset.id, {"organisation": "acme", "evaluate_only": {"evaluations": 5}}, CAROL)
    found = evaluate(world, model, dataset)
    assert list(found.scores) == ["accuracy", "balanced_accuracy", "f1", "roc_auc", "average_precision"]
    assert all(score == Score(round(score.value, 2)) for score in found.scores.values())
    assert (found.classes, found.positive, found.details) == ([], None, None)
    for metric in ("recall", "recall:yes", "recall:perhaps"):
        with pytest.raises(Invalid, match="only readers of the dataset get that metric"):
            world.get("evaluate", f"/{dataset.id}/leaderboard?sort={metric}")
        with pytest.raises(Invalid, match="you get only these metrics"):
            require(world, dataset, where=[f"{metric}>0.5"])
    require(world, dataset, where=["roc_auc>0.8"])
    assert promote(world, model).moves[0].version == 1


def test_easier_labels_another_version_and_revoked_evaluations_do_not_count(world):
    model = add_model(world)
    table = text([[*row, "yes" if row[2] > 20 else "no"] for row in ROWS], [*HEADER, "heavy"])
    dataset = world.dataset({"a.csv": table.encode()}, name="march")
    require(world, dataset, where=["accuracy>0.9"])
    evaluate(world, model, dataset, parameters={"target": "heavy"})
    evaluate(world, model, add_rows(world, rows=ROWS[50:]))
    world.govern("revoke", evaluate(world, model, dataset).id, {"reason": "a mistake"})
    with pytest.raises(Conflict, match="has no evaluation"):
        promote(world, model)
    evaluate(world, model, dataset)
    world.govern("revoke", dataset.id, {"reason": "wrong labels"})
    with pytest.raises(Conflict, match="an admin must change"):
        promote(world, model)


def test_only_admins_change_requirements_and_the_audit_log_has_the_changes(world):
    model, dataset = add_model(world, visibility="public"), add_rows(world)
    with pytest.raises(Forbidden):
        require(world, dataset, ALICE, where=["f1>0"])
    for terms in (
        {},
        {"where": ["auc>0.9"]},
        {"where": ["f1=0.9"]},
        {"where": ["f1>90"]},
        {"where": ["f1>high"]},
        {"no_worse": ["x"]},
    ):
        with pytest.raises(Invalid):
            require(world, dataset, **terms)
    require(world, dataset, where=["f1>0.5"])
    (held,) = require(world, dataset, where=["f1 >= 0.9, accuracy>0.8"]).requirements
    assert (held.where, held.dataset) == (["f1>=0.9", "accuracy>0.8"], "acme/march@1")
    assert world.get("govern", f"/{model.id}/aliases", CAROL).requirements == []
    with pytest.raises(Forbidden):
        world.govern("unrequire", model.id, {"alias": "production"})
    assert (
        world.govern("unrequire", model.id, {"alias": "production", "dataset": "acme/march"}, ADMIN).requirements == []
    )
    with pytest.raises(NotFound):
        world.govern("unrequire", model.id, {"alias": "production"}, ADMIN)
    actions = [entry.action for entry in world.get("govern", "/audit", ADMIN).entries]
    assert actions[:3] == ["remove requirement", "require", "require"]
    promote(world, model)


def test_a_requirement_outlasts_the_erasure_of_its_version_and_the_database(world):
    first, dataset = add_model(world), add_rows(world)
    require(world, dataset, where=["f1>=0.9"])
    second = add_bad_model(world)
    world.govern("erase", first.id, {"confirm": first.id})
    world.lose_database()
    rebuild(world.ports)
    with pytest.raises(Conflict, match="has a requirement"):
        promote(world, second)


def test_a_partners_requirement_compares_only_rounded_scores(database):
    world = World(settings={"database": database})
    model, dataset = add_model(world, visibility="public"), add_rows(world, CAROL)
    world.govern("share", dataset.id, {"organisation": "acme", "evaluate_only": {"evaluations": 5}}, CAROL)
    exact = evaluate(world, model, dataset, CAROL).scores["f1"].value
    require(world, dataset, where=["f1>=0.92"], no_worse=["f1"])
    with pytest.raises(Conflict, match="has no evaluation"):
        promote(world, model)
    assert exact < evaluate(world, model, dataset).scores["f1"].value == 0.92
    promote(world, model)
    assert world.get("evaluate", f"/{model.id}/evaluations").evaluations[0].rounded
    assert len(world.govern("revoke", dataset.id, {"reason": "x", "descendants": True}, CAROL).descendants) == 2


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*stages will be removed:FutureWarning")
def test_the_hubs_tags_and_mlflows_aliases_and_stages_obey(tmp_path, monkeypatch):
    from mlflow import MlflowClient, MlflowException

    with vouched_registry(tmp_path / "registry") as (server, profile):
        world = server.world
        good, bad, dataset = add_model(world), add_bad_model(world), add_rows(world)
        require(world, dataset, where=["f1>=0.9"])
        for model in (good, bad):
            evaluate(world, model, dataset)
        tagged = server.call("hf", "POST", "/api/models/acme/late/tag/2", {"tag": "production"})
        assert (tagged.status, b"is not >= 0.9" in tagged.body) == (409, True)

        saved = {"url": profile.url, "token": profile.token, "ledger": profile.ledger, "organisation": "acme"}
        save_profile(tmp_path / "profile.json", saved)
        monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
        mlflow = MlflowClient(tracking_uri=server.url, registry_uri="polyshare:")
        with pytest.raises(MlflowException, match=r"is not >= 0\.9"):
            mlflow.set_registered_model_alias("late", "production", "2")
        with pytest.raises(MlflowException, match=r"is not >= 0\.9"):
            mlflow.transition_model_version_stage("late", "2", "Production")
        assert mlflow.transition_model_version_stage("late", "1", "Production").current_stage == "Production"

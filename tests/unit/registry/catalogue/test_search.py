"""Search by metadata, metrics and parameters, in both databases."""

from __future__ import annotations

import random
from collections.abc import Iterator

import pytest

from harness.worlds.world import ALICE, CAROL, World
from polyshare.core.domain.conditions import read_conditions
from polyshare.errors import Invalid
from polyshare.registry.catalogue import search
from polyshare.registry.operations.reading.listing import listing


@pytest.fixture
def world(database: str) -> Iterator[World]:
    world = World(settings={"database": database})
    yield world
    world.catalogue.close()


def names(world: World, *where: str, sort: str = "") -> list[str | None]:
    return [one.name for one in listing(world.ports, ALICE, where=where, sort=sort).assets]


def test_validation_score_stands_in_only_for_a_missing_test_score(world: World) -> None:
    for name, metrics in {
        "single": {"metric_validation_accuracy": 0.95},
        "both": {"metric_accuracy": 0.8, "metric_validation_accuracy": 0.99},
        "diverged": {"metric_accuracy": "nan", "metric_validation_accuracy": 0.99},
        "tested": {"metric_accuracy": 0.97},
    }.items():
        model = world.model(world.dataset().id, name=name)
        with world.catalogue.transaction() as connection:  # the fake runner has no metrics
            search.index(connection, model.id, metrics)
    assert names(world, sort="accuracy") == ["tested", "single", "both"]
    assert names(world, "accuracy=nan") == ["diverged"]
    assert names(world, "validation_accuracy>0.98") == ["diverged", "both"]
    tested, single = listing(world.ports, ALICE, where=["accuracy>0.9"]).assets
    assert (tested.fields, tested.validation_scores) == ({"accuracy": 0.97}, [])
    assert (single.fields, single.validation_scores) == ({"accuracy": 0.95}, ["accuracy"])


def test_parameters_are_searched_until_the_model_is_erased(world: World) -> None:
    data = world.dataset().id
    chosen = {"depth": None, "C": 0.1, "scale": False, "sizes": "[8, 4]", "kind": "mlp", "größe.x": 2}
    model = world.model(data, name="a", parameters=chosen, translate=False).id
    world.model(data, name="b", parameters={"depth": 3, "C": 10, "scale": True}, translate=False)
    world.imported(name="mlflow", metadata={"parameter_C": 5})
    for where in ("depth=None", "depth!=3", "C=0.10", "C<.5", "scale=False", "sizes=(8,4),kind=mlp", "größe.x=2"):
        assert names(world, where) == names(world, f"parameter_{where}") == ["a"], where
    for where in ("kind>0", "scale>0", "other!=1", "other=null", 'a"b\\=1', "{a}[0]=1"):
        assert names(world, where) == [], where
    assert names(world, sort="C") == ["b", "mlflow", "a"]
    assert listing(world.ports, ALICE, name="b", show=["depth"]).assets[0].fields == {"depth": 3}
    assert listing(world.ports, CAROL, where=["C>0"]).assets == []
    world.settle()
    world.govern("erase", model, {"confirm": model})
    assert names(world, "kind=mlp") == []


def test_parameters_keep_all_their_digits(world: World) -> None:
    chosen = {f"p{seed}": 10 ** random.Random(seed).uniform(-9, 3) for seed in range(20)}
    world.model(world.dataset().id, name="a", parameters=chosen)
    assert all(names(world, f"{name}={value}") for name, value in chosen.items())


def test_text_that_looks_like_a_number_is_ordered_but_keeps_its_identity(world: World) -> None:
    world.dataset(name="old", metadata={"release": 1.1, "price": 2.5, "flos": "1e999"})
    world.dataset(name="new", metadata={"release": "1.10", "score": "0.90", "flos": "3.2e+17"})
    world.dataset(caller=CAROL, metadata={"price": "2.50"})
    assert names(world, "release=1.10") == names(world, "score>0.8") == names(world, "flos>1e17") == ["new"]
    assert names(world, "release=1.1") == names(world, "price=2.50") == names(world, "release!=1.10") == ["old"]


def test_spellings_of_conditions(world: World) -> None:
    world.dataset(name="a", metadata={"license": "mit", "tags": "tabular, post", "by": "Doe, J", "url": "x?a=1&b=2"})
    for where in ("licence==MIT", " license = 'mit' ", "tags=post", 'by="Doe, J", tags!=tab', "url=x?a=1&b=2"):
        assert names(world, where) == ["a"], where
    assert names(world, "tags=tab") == names(world, "tags=%") == []


def test_names_are_found_as_pages_print_them(world: World) -> None:
    world.imported(name="a", metadata={"metric_roc_auc": 0.95, "metric_validation_accuracy": 0.95, "metric_n": 9})
    world.model(world.dataset(name="rows").id, name="b", parameters={"N": 1, "max_depth": 3}, metadata={"n": 9})
    for where in ("roc auc>0.9", "ROC AUC>0.9", "metric roc auc>0.9", "Accuracy>0.9", "N>5"):
        assert names(world, where) == ["a"], where
    assert names(world, sort="Roc auc") == ["a"]
    assert names(world, "max depth=3") == names(world, "parameter N=1") == ["b"]
    (found,) = listing(world.ports, ALICE, where=["Accuracy>0.9"]).assets
    assert (found.fields, found.validation_scores) == ({"Accuracy": 0.95}, ["Accuracy"])


def test_an_asset_is_found_by_its_own_name_and_its_alias(world: World) -> None:
    forest = world.imported(name="forest").id
    world.model(world.dataset(name="rows").id, name="tree", parameters={"name": "first"}, translate=False)
    for where in ("name=forest", "Name=acme/forest", "name=acme/forest@1", "name!=rows, name!=first"):
        assert names(world, where) == ["forest"], where
    assert names(world, "name=first") == ["tree"]
    assert names(world, "name=for") == names(world, "name=forest@2") == names(world, "name=other/forest") == []

    world.imported({"other.bin": b"2"}, name="forest")
    world.govern("alias", forest, {"alias": "production"})
    for words in ("production", "@production", "acme/production"):
        assert [one.id for one in listing(world.ports, ALICE, q=words).assets] == [forest], words
    assert listing(world.ports, CAROL, q="production").assets == []


@pytest.mark.parametrize(
    "where",
    ["a=>1", "a= <1", "a<>1", "a===1", "a=!1", "a~=b", " =1", "a= ", "a>0,9", "a=1 and b=2", "a=x b>2", "'a=b'"],
)
def test_malformed_condition_is_an_error(where: str) -> None:
    with pytest.raises(Invalid):
        read_conditions(where)

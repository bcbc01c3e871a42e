"""Setting an alias warns if the new version needs other inputs than the alias's followers send."""

import pytest

from harness.worlds.scored_models import add_model, translation
from polyshare.runner.translation.certificate import decode_certificate
from polyshare.runner.translation.required_inputs import input_differences

HEAT, DAMP = {"column": "heat"}, {"column": "damp"}
TOWNS = [{"column": "town", "equals": "Ashby"}, {"column": "town", "equals": "Graz"}]


def promote(world, model, alias="production"):
    return world.govern("alias", model.id, {"alias": alias}).warnings


def certificate(*encoding, **inputs):
    return decode_certificate(translation(encoding=encoding, **inputs)["certificate.json"])


def tensors(dtype, *shape, name="X"):
    return certificate(signature=[{"name": name, "dtype": dtype, "shape": shape}])


def test_a_move_to_a_version_with_other_columns_warns(world):
    first, same, other = add_model(world), add_model(world), add_model(world, files=translation(weight="mass"))
    assert promote(world, first) == promote(world, same) == promote(world, other, "staging") == []
    assert promote(world, other) == [
        "acme/late@3 needs other inputs than acme/late@2, which acme/late@production served until now: "
        "it needs 'mass'; it no longer uses 'weight'"
    ]
    assert promote(world, other) == []


def test_an_erased_predecessor_does_not_stop_the_move(world):
    first, other = add_model(world), add_model(world, files=translation(weight="mass"))
    promote(world, first)
    world.govern("erase", first.id, {"confirm": first.id})
    world.settle()
    assert world.govern("alias", other.id, {"alias": "production"}).moves[0].version == 2


@pytest.mark.parametrize(
    ("before", "after", "wanted"),
    [
        (certificate(HEAT, *TOWNS), certificate({"column": "Heat", "missing": 3}, TOWNS[0]), []),
        (certificate(HEAT, DAMP), certificate(DAMP, HEAT), ["its order differs, which matters for rows without names"]),
        (certificate({"column": "town"}), certificate(*TOWNS), ["'town' takes texts instead of numbers"]),
        (certificate(HEAT), certificate(HEAT | {"unit": "k"}), ["'heat' takes numbers in k instead of numbers"]),
        (
            certificate(HEAT, reading={"unix_times": {"heat": "s"}}),
            certificate(HEAT, reading={"unix_times": {"heat": "ms"}}),
            ["'heat' takes Unix times in milliseconds instead of Unix times in seconds"],
        ),
        (
            certificate(HEAT, reading={"durations": {"heat": "s"}}),
            certificate(HEAT, reading={"durations": {"heat": "ms"}}),
            [],
        ),
        (tensors("float32", None, 3), tensors("float64", "batch", 3), []),
        (tensors("float32", None, 3), tensors("float32", None, 4), ["'X' takes numbers [4] instead of numbers [3]"]),
        (certificate(HEAT), tensors("float32", None, 1, name="heat"), []),
    ],
)
def test_only_differences_that_a_caller_notices_count(before, after, wanted):
    assert input_differences(before, after) == wanted

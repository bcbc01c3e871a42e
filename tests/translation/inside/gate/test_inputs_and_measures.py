"""The gate's generated inputs, and its measures of differences."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate import batches, gate, measures
from polyshare.toolkit.programs.gate.rows import InputSpace, _random, generated
from polyshare.toolkit.programs.gate.search import searched
from polyshare.toolkit.programs.gate.task import GateTask

TOLERANCES = {kind: {"absolute": 2e-5, "relative": 1e-4} for kind in ("float16", "float32", "float64")}


def test_ulps_count_steps_between_adjacent_floats() -> None:
    for kind in (np.float16, np.float32, np.float64):
        x = np.array([1.0, -2.5, 1000.0, 3e-5], dtype=kind)
        for steps in (1, 7):
            y = x
            for _ in range(steps):
                y = np.nextafter(y, kind(np.inf))
            assert measures._ulps(x.astype(np.float64), y) == steps
    tiny = np.finfo(np.float32).smallest_subnormal
    assert measures._ulps(np.array([-float(tiny)]), np.array([tiny])) == 2  # through zero
    assert (
        _add("values", [1.0, 2.0], np.array([1.0, np.nextafter(np.float32(2), np.float32(3))], np.float32))["max_ulp"]
        == 1
    )


def test_missing_values_count_only_if_the_model_accepts_them() -> None:
    assert _add("values", [np.nan, 2.0], [1.0, 2.0], origin="nan")["rows_outside"] == 0  # NaN natively: not accepted
    assert _add("values", [1.0, 2.0], [np.nan, 2.0], origin="nan")["rows_outside"] == 1
    assert _add("values", [np.nan, 2.0], [1.0, 2.0], origin="random")["rows_outside"] == 1
    assert _add("values", [np.nan, np.inf], [np.nan, np.inf])["rows_outside"] == 0


def test_each_target_of_a_regressor_has_its_own_scale() -> None:
    native = np.array([[300_000.0, 0.3], [200_000.0, 0.2]])
    for method, outside in (("predict", 2), ("transform", 0)):
        assert _add("values", native, native * [1, 0.999], method=method)["rows_outside"] == outside


def test_ties_are_counted_separately() -> None:
    scores = np.array([[0.5, 0.5], [0.9, 0.1]])
    found = _add("label", ["a", "a"], ["b", "b"], classes=["a", "b"], scores=scores)
    assert (found["labels_differ"], found["labels_tied"], found["rows_outside"]) == (2, 1, 1)


def test_scores_without_a_label_have_classes() -> None:
    found = _add("scores", [[0.1, 0.9], [0.6, 0.4]], [[0.9, 0.1], [0.6, 0.4]])
    assert (found["labels_differ"], found["labels_tied"]) == (1, 0)


def test_integers_must_be_equal() -> None:
    found = _add("values", np.array([3, 4, 5]), np.array([3, 5, 5]), dtype="uint8")
    assert (found["rows_outside"], found["max_absolute"]) == (1, 1.0)


def test_axes_of_size_1_may_differ_and_no_others() -> None:
    assert _add("values", np.ones((3, 1, 2)), np.ones((3, 2)))["shape_differs"] == 0
    assert _add("values", np.ones((3, 2, 3)), np.ones((3, 3, 2)))["shape_differs"] == 3
    assert _add("values", np.ones((3, 2)), np.ones((2, 3)))["rows_outside"] == 3


def test_output_without_batch_dimension_is_compared_as_a_whole() -> None:
    assert _add("values", np.ones(2), np.ones(2), rows=5)["rows_outside"] == 0
    assert _add("values", np.array(1.0), np.array(2.0), rows=5)["rows_outside"] == 5


def test_inputs_are_reproducible() -> None:
    made = [gate.inputs(1, GateTask.of(_signature()), gate.Folders()).batches for _ in range(2)]
    other = gate.inputs(2, GateTask.of(_signature()), gate.Folders()).batches
    first, second, third = (_saved(one) for one in (*made, other))
    assert first == second != third


def test_inputs_respect_the_signature() -> None:
    made = _made(_signature())
    tokens, image = _all(made, "tokens"), _all(made, "image")
    assert (tokens.min(), tokens.max()) == (0, 49)
    assert (image.min(), image.max(), image.dtype) == (0, 255, np.uint8)
    share = _all(made, "share")
    ordinary = share[np.isfinite(share) & (np.abs(share) < 1e30)]
    assert 0 <= ordinary.min() <= ordinary.max() <= 1


def test_fixed_batch_size_is_kept() -> None:
    made = _made({"inputs": [{"name": "x", "dtype": "float32", "shape": [5, 2]}]})
    assert {array.shape for array in made.arrays.values()} == {(5, 2)}
    assert all(len(one["origins"]) == 5 for one in made.plan)


def test_free_dimensions_have_several_sizes() -> None:
    made = _made(_signature())
    sizes = {array.shape[1] for key, array in made.arrays.items() if key.endswith("/tokens")}
    assert sizes == {4, 9}
    for one in made.plan:  # dimensions of the same name have the same size
        assert made.arrays[f"{one['batch']}/tokens"].shape[1] == made.arrays[f"{one['batch']}/share"].shape[1]


def test_search_respects_the_signature() -> None:
    signature = InputSpace.of(GateTask.of(_signature()), None)
    rows = generated(signature, 20, np.random.Generator(np.random.PCG64(1)))
    worst = [(1.0 / (i + 1), {name: array[[i]] for name, array in rows.items()}) for i in range(16)]
    made, again = searched(signature, worst, 7, 0), searched(signature, worst, 7, 0)
    assert all(np.array_equal(again.arrays[key], array) for key, array in made.arrays.items())
    for name, most in (("tokens", 49), ("share", 1)):
        assert 0 <= _all(made, name).min() <= _all(made, name).max() <= most
    origins = [origin for one in made.plan for origin in one["origins"]]
    assert (origins.count("searched"), origins.count("random")) == (192, 64)
    assert not searched(signature, [], 7, 0).plan


@pytest.mark.parametrize(("count", "whole"), [(1, 0), (2, 0), (3, 1), (9, 3)])
def test_a_third_of_the_random_rows_have_whole_numbers(count: int, whole: int) -> None:
    inputs = [{"name": "x", "dtype": "float64", "shape": [None, 2], "range": [0, 100]}]
    space = InputSpace.of(GateTask.of({"inputs": inputs, "outputs": []}), None)
    rows = _random(space, inputs[0], count, np.random.default_rng(1))
    assert (rows == np.rint(rows)).all(axis=1).sum() == whole


def test_invalid_ranges_are_refused() -> None:
    def inputs(given: Any) -> dict[str, Any]:
        return {"inputs": [{"name": "x", "dtype": "float32", "shape": [None, 2], "range": given}]}

    for given in ([5, 1], [[0, 1]] * 3, "wide", [[0, float("inf")]]):
        with pytest.raises(OperatorRefused, match="the range of the input 'x'"):
            _made(inputs(given))
    assert _all(_made(inputs([0, 1000])), "x")[:2000].max() > 900


def _signature() -> dict[str, Any]:
    return {
        "inputs": [
            {"name": "tokens", "dtype": "int64", "shape": [None, "length"], "between": [0, 49]},
            {"name": "share", "dtype": "float32", "shape": [None, "length", 2], "between": [0, 1]},
            {"name": "image", "dtype": "uint8", "shape": [None, 4, 4, 1]},
        ],
        "outputs": [],
        "sizes": {"length": [4, 9]},
    }


def _made(document: dict[str, Any]) -> Any:
    return batches.make(InputSpace.of(GateTask.of({"outputs": [], **document}), None), None, 7, None)


def _all(made: Any, name: str) -> np.ndarray:
    return np.concatenate([array.ravel() for key, array in made.arrays.items() if key.endswith(f"/{name}")])


def _saved(made: Any) -> bytes:
    with tempfile.TemporaryDirectory() as folder:
        gate.save(made.arrays, Path(folder, "inputs.npz"))
        return Path(folder, "inputs.npz").read_bytes()


def _add(
    role: str, native: Any, onnx: Any, *, origin: str = "random", dtype: str = "float32", scores: Any = None,
    classes: list[str] | None = None, rows: int | None = None, method: str = "m",
) -> dict[str, Any]:  # fmt: skip
    about = {
        "name": "y",
        "role": role,
        "method": method,
        "dtype": dtype,
        "precision": "float32",
        "jumps": [],
        "nan_open": [],
        "probability": False,
    }
    one = measures.OutputMeasures(about, TOLERANCES, classes)
    native, onnx = np.asarray(native), np.asarray(onnx)
    one.scale_from([(native, onnx)])
    one.add([origin] * (len(native) if rows is None else rows), native, onnx, scores)
    found: dict[str, Any] = one.report()["by_origin"][origin]
    return found

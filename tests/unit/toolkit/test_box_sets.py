"""Boxes are compared as sets, and only nearly equal scores excuse a difference."""

import msgspec
import numpy as np
import pytest

from polyshare.runner.translation import agreement
from polyshare.toolkit.programs import box_sets
from polyshare.toolkit.programs.gate.measures import no_differences

CAT, DOG = ([10, 10, 50, 50], 1, 0.9), ([60, 10, 90, 50], 2, 0.7)


def answer(*found):
    boxes, labels, scores = (np.array([one[at] for one in found]) for at in range(3))
    return {"boxes": boxes.reshape(-1, 4), "labels": labels, "scores": scores}


@pytest.mark.parametrize(
    ("second", "counts"),
    [
        pytest.param([DOG, CAT], (4, 0, 0), id="another order"),
        pytest.param([CAT, ([61, 10, 90, 50], 2, 0.7)], (2, 2, 0), id="an overlapping box of the same score"),
        pytest.param([CAT, ([160, 10, 190, 50], 2, 0.7)], (2, 0, 2), id="another place"),
        pytest.param([CAT, ([60, 10, 90, 50], 1, 0.7)], (2, 0, 2), id="another label"),
        pytest.param([CAT, ([60, 10, 90, 50], 2, 0.69)], (2, 0, 2), id="another score"),
        pytest.param([], (0, 0, 2), id="nothing"),
    ],
)
def test_match(second, counts):
    found = box_sets.match(answer(CAT, DOG), answer(*second))
    assert (found.same, found.tied, found.other, found.differs) == (*counts, bool(counts[2]))


def test_a_tie_excuses_a_few_further_boxes():
    assert not box_sets.Match(same=158, tied=19, other=23, pixels=0, score=0).differs
    assert box_sets.Match(same=20, tied=19, other=161, pixels=0, score=0).differs


@pytest.mark.parametrize(
    ("registered", "resized", "verdict", "reason"),
    [
        ((8, 0, 0), (4, 0, 0), "agrees", ""),
        ((8, 2, 0), (4, 0, 0), "agrees_except", "2 of 14 boxes differ"),
        ((0, 0, 0), (0, 0, 0), "untested", "no object was found"),
        ((8, 0, 0), (0, 0, 0), "untested", "no object was found"),
        ((8, 0, 0), (0, 4, 0), "untested", "equal scores"),
        ((8, 0, 0), (2, 0, 2), "disagrees", "other sizes"),
        ((6, 0, 2), (4, 0, 0), "disagrees", "the boxes differ on 1 of 4 rows"),
    ],
)
def test_verdict(registered, resized, verdict, reason):
    counts = {"test": registered, "resized": resized}
    measures = {name: no_differences() | {"rows": 2, "rows_outside": min(1, one[2])} for name, one in counts.items()}
    output = {"name": "boxes", "role": "values", "method": "forward", "dtype": "float32", "precision": "float32"}
    measured = {
        "answered": {name: {"rows": 2, "both": 2, "native_refused": 0, "onnx_failed": 0} for name in counts},
        "outputs": [output | {"jumps": [], "scale": 0, "by_origin": measures, "cast": None}],
        "boxes": {name: dict(zip(("same", "tied", "other"), one, strict=True)) for name, one in counts.items()},
    } | {name: [] for name in ("native_refusals", "onnx_failures", "ratios")}
    found, reasons = agreement.judge(msgspec.convert(measured, agreement.Measured), agreement.MAX_AFFECTED)
    assert found == verdict
    assert reason in "".join(reasons)

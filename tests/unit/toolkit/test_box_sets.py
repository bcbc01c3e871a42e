"""Boxes are compared as sets, and only nearly equal scores excuse a difference."""

import numpy as np
import pytest

from polyshare.toolkit.programs import box_sets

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
    assert not box_sets.BoxMatch(same=158, tied=19, other=23, pixels=0, score=0).differs
    assert box_sets.BoxMatch(same=20, tied=19, other=161, pixels=0, score=0).differs

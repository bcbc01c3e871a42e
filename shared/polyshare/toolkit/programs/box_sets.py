"""Compares two answers of an object detector to one image. The order of boxes means nothing, so it is ignored.

A rounding error can change which of two overlapping boxes is suppressed, or which of several is the last to be kept.
That needs two nearly equal scores, so such a box counts as *tied*, and not as wrong.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

import numpy as np

_CORNER_TOLERANCE = 0.1  # pixels
_SCORE_TOLERANCE = 1e-3
_TIE = 1e-5  # between two scores, relative
_LEAST_OVERLAP = 0.3  # of two boxes of which one can suppress the other
# The share of an image's boxes that may be unmatched, because there can be ties among boxes that no answer shows.
_MOST_OTHER = 0.05
_OTHERS_PER_TIE = 2  # unmatched boxes allowed per tied box: a tie can change the suppression of further boxes

Answer = Mapping[str, np.ndarray]  # `boxes` [n, 4] as x1, y1, x2, y2 in pixels; `labels` [n]; `scores` [n]


@dataclass(frozen=True)
class BoxMatch:
    """The numbers of matching, tied and unmatched (`other`) boxes, summed over both answers."""

    same: int
    tied: int
    other: int
    pixels: float  # the largest difference between the corners of matching boxes
    score: float  # the largest difference between their scores

    @property
    def differs(self) -> bool:
        return self.other > _MOST_OTHER * (self.same + self.tied + self.other) + _OTHERS_PER_TIE * self.tied


def match(first: Answer, second: Answer) -> BoxMatch:
    have_label = first["labels"][:, np.newaxis] == second["labels"]
    score_gaps = np.abs(first["scores"][:, np.newaxis] - second["scores"])
    pixel_gaps = np.abs(first["boxes"][:, np.newaxis] - second["boxes"]).max(2)
    are_same = have_label & (score_gaps <= _SCORE_TOLERANCE) & (pixel_gaps <= _CORNER_TOLERANCE)
    are_tied = have_label & _are_tied(first, second) & (overlaps(first["boxes"], second["boxes"]) > _LEAST_OVERLAP)
    same = tied = other = 0
    for answer, axis in ((first, 1), (second, 0)):
        is_same = are_same.any(axis)
        is_tied = ~is_same & (are_tied.any(axis) | (_are_tied(answer, answer).sum(1) > 1))
        same += int(is_same.sum())
        tied += int(is_tied.sum())
        other += int((~is_same & ~is_tied).sum())
    pixels = float(pixel_gaps[are_same].max(initial=0))
    score = float(score_gaps[are_same].max(initial=0))
    return BoxMatch(same, tied, other, pixels, score)


def overlaps(first: np.ndarray, second: np.ndarray) -> np.ndarray:
    """The intersection over the union of each pair of boxes."""
    starts = np.maximum(first[:, np.newaxis, :2], second[:, :2])
    ends = np.minimum(first[:, np.newaxis, 2:], second[:, 2:])
    common = (ends - starts).clip(min=0).prod(2)
    first_areas, second_areas = ((boxes[:, 2:] - boxes[:, :2]).prod(1) for boxes in (first, second))
    union = first_areas[:, np.newaxis] + second_areas - common
    return np.asarray(common / np.where(union > 0, union, 1))


def _are_tied(first: Answer, second: Answer) -> np.ndarray:
    return np.isclose(first["scores"][:, np.newaxis], second["scores"], rtol=_TIE, atol=0)

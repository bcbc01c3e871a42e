"""Words the advice in the message that refuses a doubtful cell, such as an error code."""

from __future__ import annotations

from collections.abc import Sequence

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import as_list, as_typed

_MOST_OFFERED = 40  # values of `missing`; an unset clock can have run for a year


def advice(column: str, missing: Sequence[str], valid: Sequence[float], options: Options) -> str:
    """The advice to declare a column's doubtful values as `missing`, or as `valid`.

    The suggested parameters repeat the values that are declared already.
    """
    gaps = [*(options.missing or ()), *(f"{column}:{text}" for text in missing[:_MOST_OFFERED])]
    as_missing = f"Read it as a missing value with --param missing={as_typed(as_list(gaps))}"
    if not valid:
        return as_missing
    real = map(words.spelled_code, [*map(float, options.valid), *valid])
    return f"{as_missing}, or as a real one with valid={','.join(real)}"

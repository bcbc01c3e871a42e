"""Converts the record of a training's run. Its *class* lists the conditions that a repetition must share."""

from __future__ import annotations

from collections.abc import Mapping


def class_of(recorded: Mapping[str, str]) -> dict[str, str]:
    """Returns a stored class in the current form.

    In the data formats 7 and 8, words precede the contract's revision, as in "revision 4". Only the number is kept.
    """
    found = dict(recorded)
    if "contract" in found:
        found["contract"] = found["contract"].rpartition(" ")[2]
    return found

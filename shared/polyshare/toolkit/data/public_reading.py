"""Hides the names of the columns that a model doesn't use in its rules, because such a name can be a person's."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any

from polyshare.toolkit.data.names import is_placeholder, key

UNUSED = "unused column "  # with a number, it replaces a name; the column stays listed for tables without a header


def public_reading(rules: Mapping[str, Any], named: Iterable[str]) -> dict[str, Any]:
    """The `reading` of these rules. Only the `named` columns, the targets and the series' keys keep their names."""
    reading, series = dict(rules["reading"]), rules.get("series", {})
    used = set(map(key, named))
    for names in filter(None, (rules.get("target"), *map(series.get, ("time", "day", "clock", "group")))):
        used.update(map(key, [names] if isinstance(names, str) else names))

    def of_used(by_column: Mapping[str, str]) -> dict[str, str]:
        return {name: value for name, value in by_column.items() if key(name) in used}

    if reading["header"]:
        reading["columns"] = [
            name if key(name) in used or is_placeholder(name) else f"{UNUSED}{number}"
            for number, name in enumerate(reading["columns"], 1)
        ]
    reading |= {name: of_used(reading[name]) for name in ("marks", "durations", "unix_times") if name in reading}
    if "below_header" in reading:
        reading["below_header"] = list(map(of_used, reading["below_header"]))
    return reading

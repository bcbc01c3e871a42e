"""Reads the time zones and the units of time that the types of Arrow's columns state."""

from __future__ import annotations

import datetime
from contextlib import suppress
from typing import Any

import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.cells import zones
from polyshare.toolkit.data.table import Cells, as_text


def zones_of(schema: Any) -> dict[str, str]:
    """The name of the zone, for each column that has one."""
    stated = {field.name.strip(): field.type.tz for field in schema if pa.types.is_timestamp(field.type)}
    return {column: name for column, name in stated.items() if name and zones.is_region(name)}


def durations_of(schema: Any) -> dict[str, str]:
    """The unit of each column of durations."""
    return {field.name.strip(): field.type.unit for field in schema if pa.types.is_duration(field.type)}


def with_offsets(column: Cells) -> Cells:
    """The local times as texts with their offsets. They are in UTC if this machine doesn't know their zone."""
    name = column.type.tz
    if name not in ("UTC", "+00:00"):
        with suppress(pa.ArrowInvalid):  # Arrow needs the system's database of zones, which Windows lacks
            return column.cast(pa.string())
    in_utc = column.cast(pa.timestamp(column.type.unit))
    if not zones.is_region(name):
        return pc.binary_join_element_wise(in_utc.cast(pa.string()), "Z", "")
    moments = in_utc.cast(pa.timestamp("us"), safe=False).to_pylist()
    local = [moment and moment.replace(tzinfo=datetime.UTC).astimezone(zones.named(name)) for moment in moments]
    return pa.chunked_array([list(map(as_text, local))], pa.string())

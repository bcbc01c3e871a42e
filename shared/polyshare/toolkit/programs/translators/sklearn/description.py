"""The fields of signature.json that say how a model is used. runner/translation/description.py has checked them."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

FIELDS = ("key", "columns", "steps", "sparse", "labels", "rounds", "missing")
STRINGS = ("str", "string", "object")

Key = tuple[str | int, ...]  # leads through dicts and sequences to an object in a file


@dataclass(frozen=True)
class StatedColumn:
    """A column of the raw table."""

    name: str
    has_texts: bool = False
    categories: tuple[str, ...] = ()


@dataclass(frozen=True)
class StatedStep:
    """A transformer in a file, or the numbers of a StandardScaler. Without `columns`, it takes the whole table."""

    title: str  # for messages
    columns: tuple[str, ...]
    file: str = ""
    key: Key = ()
    mean: tuple[float, ...] = ()
    std: tuple[float, ...] = ()
    float32: str | None = None  # the scaler's class, if its rounding on float32 data must be repeated


@dataclass(frozen=True)
class EstimatorDescription:
    key: Key
    columns: tuple[StatedColumn, ...]
    steps: tuple[StatedStep, ...]
    sparse: bool | None  # whether the model received a sparse matrix from the steps
    labels: tuple[Any, ...]
    rounds: int | None = None  # the number of XGBoost's rounds that the program predicts with
    missing: float | None = None  # the number that XGBoost takes for a missing value


def read(stated: dict[str, Any]) -> EstimatorDescription:
    columns = tuple(map(_column, stated.get("columns") or ()))
    steps = tuple(_step(one, number) for number, one in enumerate(stated.get("steps") or (), 1))
    key, labels = _items(stated, "key"), _items(stated, "labels")
    return EstimatorDescription(
        key, columns, steps, stated.get("sparse"), labels, stated.get("rounds"), stated.get("missing")
    )


def own_fields(stated: dict[str, Any]) -> dict[str, Any]:
    """The part of signature.json that `read` needs."""
    return {name: stated[name] for name in FIELDS if name in stated}


def _column(entry: str | dict[str, Any]) -> StatedColumn:
    if isinstance(entry, str):
        return StatedColumn(entry)
    return StatedColumn(entry["name"], entry.get("dtype") in STRINGS, _items(entry, "categories"))


def _step(entry: dict[str, Any], number: int) -> StatedStep:
    columns = _items(entry, "columns")
    if file := entry.get("file"):
        return StatedStep(f"step {number} ({file})", columns, file, _items(entry, "key"))
    mean, std = (tuple(map(float, entry[name])) for name in ("mean", "std"))
    return StatedStep(f"step {number}", columns, mean=mean, std=std, float32=entry.get("float32"))


def _items(entry: dict[str, Any], field: str) -> tuple[Any, ...]:
    return tuple(entry.get(field) or ())

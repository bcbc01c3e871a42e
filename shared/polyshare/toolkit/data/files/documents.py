"""Finds the rows in a JSON document, or in a dict of the same form: the forms that pandas and web interfaces write."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

Document = dict[str, Any]
_FREE_CELLS, _CELLS_PER_VALUE = 250_000, 100  # of a table whose rows have different fields


class Found(NamedTuple):
    """Rows, which should be objects; their number; and their labels, if the document has some."""

    rows: Iterable[Any]
    size: int
    labels: Sequence[Any] | None = None


def of_any_form(document: Any) -> Found:
    """The rows of a document whose columns are not known. Raises ValueError."""
    if not isinstance(document, dict):
        return _listed(document if isinstance(document, list) else [document])
    values = list(document.values())
    if is_split(document):
        return of_split(document)
    inner = [value for value in values if is_list_of(value, dict)]
    if len(inner) == 1:
        return _listed(inner[0])
    if is_list_of(values, list):
        return of_lists(document)
    if is_list_of(values, dict):
        return _of_objects(document)
    return _listed([document])


def with_columns(document: Document, is_column: Callable[[str], bool]) -> Found:
    """The rows of an object that has some of a model's columns. Other fields decide nothing. Raises ValueError."""
    kinds = {name: type(value) for name, value in document.items() if is_column(name)}
    if kinds and set(kinds.values()) == {list}:
        size = len(document[next(iter(kinds))])
        lists = {name: value for name, value in document.items() if isinstance(value, list)}
        return of_lists({name: cells for name, cells in lists.items() if name in kinds or len(cells) == size})
    if kinds and set(kinds.values()) == {dict}:
        labels = dict.fromkeys(label for name in kinds for label in document[name])
        return _of_labelled_cells({name: document[name] for name in kinds}, list(labels))
    return _listed([document])


def is_split(document: Document) -> bool:
    """Whether this is pandas' form `split`: a list of names, and a list of rows."""
    return isinstance(document.get("columns"), list) and is_list_of(document.get("data"), list)


def of_split(document: Document) -> Found:
    """Raises ValueError."""
    names, data, index = list(map(str, document["columns"])), document["data"], document.get("index")
    if len(set(names)) < len(names):
        raise ValueError("two of its columns have the same name")
    for number, row in enumerate(data, 1):
        if len(row) != len(names):
            raise ValueError(f"row {number} has {len(row)} cells for {len(names)} columns")
    rows = (dict(zip(names, row, strict=True)) for row in data)
    return Found(rows, len(data), index if isinstance(index, list) else None)


def of_lists(columns: dict[str, list[Any]]) -> Found:
    """Raises ValueError."""
    sizes = set(map(len, columns.values()))
    if len(sizes) > 1:
        raise ValueError("its columns have different lengths")
    return Found((dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)), sizes.pop())


def of_labelled_rows(document: Document) -> Found:
    return Found(document.values(), len(document), list(document))


def is_list_of(value: Any, kind: type) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(item, kind) for item in value)


def _listed(rows: list[Any]) -> Found:
    return Found(rows, len(rows))


def _of_labelled_cells(columns: dict[str, Document], labels: list[Any]) -> Found:
    rows = ({name: cells.get(label) for name, cells in columns.items()} for label in labels)
    return Found(rows, len(labels), labels)


def _of_objects(document: dict[str, Document]) -> Found:
    """The rows of an object of objects. The inner objects are columns, or rows, or the nested fields of one row."""
    objects = list(document.values())
    inner_keys = dict.fromkeys(key for inner in objects for key in inner)
    are_alike = all(inner.keys() == objects[0].keys() for inner in objects)
    # Rows are numbered, and most tables have more rows than columns.
    look_like_rows = _are_numbers(document) or len(document) > len(inner_keys) > 1
    if _are_numbers(inner_keys) or (are_alike and not look_like_rows):
        check_density(len(inner_keys) * len(objects), sum(map(len, objects)))
        return _of_labelled_cells(document, list(inner_keys))
    return of_labelled_rows(document) if are_alike else _listed([document])


def _are_numbers(keys: Iterable[Any]) -> bool:
    return all(str(key).isdecimal() for key in keys)


def check_density(cells: int, values: int) -> None:
    """Raises ValueError if a table would be nearly empty, so that time and memory follow the size of a document."""
    if cells > _FREE_CELLS + _CELLS_PER_VALUE * values:
        raise ValueError(
            f"its rows have too many different fields: {values:,} values would make a table of {cells:,} cells. "
            "Give all rows the same fields"
        )

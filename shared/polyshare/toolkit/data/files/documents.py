"""Finds the rows in a JSON document, or in a dict of the same form: the forms that pandas and web interfaces write."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from polyshare.toolkit.data.files.header import kind_of
from polyshare.toolkit.data.report import listed

Document = dict[str, Any]
IsColumn = Callable[[str], bool]
# The limit of `check_density`: a table may have so many cells, and so many more for each value of its document.
_FREE_CELLS, _CELLS_PER_VALUE = 250_000, 100
_MAX_FIELDS = 20  # of one row; the keys of a larger object are taken for the labels of rows
_MAX_DEPTH = 8  # keys above the rows
_SHOWN_FIELDS = 4


class DocumentRows(NamedTuple):
    """Rows, which should be objects; their number; and their labels, if the document has some."""

    rows: Iterable[Any]
    size: int
    labels: Sequence[Any] | None = None


class _Inner(NamedTuple):
    """A list of rows or an object of columns, below the keys of `path`."""

    path: tuple[str, ...]
    value: Any
    size: int


def no_column(_: str) -> bool:
    return False


def of_any_form(document: Any, is_column: IsColumn = no_column) -> DocumentRows:
    """The rows of a document in any supported form. Raises ValueError.

    `is_column` says whether the model knows a name. The caller must first rule out a single row with `is_message`.
    """
    if not isinstance(document, dict):
        rows = document if isinstance(document, list) else [document]
        check_no_wrappers(rows, is_column)
        return _listed(rows)
    if is_split(document):
        return of_split(document)
    if isinstance(document.get("schema"), dict) and is_list_of(document.get("data"), dict):  # pandas' form `table`
        return _listed(document["data"])
    values = list(document.values())
    if is_list_of(values, dict) and (labelled := _of_objects(document, is_column)):
        return labelled
    inner = list(_tables_in(document))
    are_lists = is_list_of(values, list)
    are_columns_of_objects = len(inner) > 1 and are_lists and len(set(map(len, values))) == 1
    if are_columns_of_objects or (are_lists and not inner):
        return of_lists(document)
    if not inner:
        return _listed([document])
    path, value, _ = _only(inner)
    if isinstance(value, list):
        check_no_wrappers(value, is_column, path)
        return _listed(value)
    return of_split(value) if is_split(value) else of_lists(value)


def is_message(document: Any, names: Collection[str], is_column: IsColumn) -> bool:
    """Whether a document is one row, because its own fields have most of a model's columns."""
    if not isinstance(document, dict):
        return False
    columns = {name: value for name, value in document.items() if is_column(name)}
    if _are_labelled_cells(columns):
        return False
    cells = {name for name, value in (*columns.items(), *fields(document)) if not isinstance(value, list)}
    return sum(map(is_column, cells)) > len(names) / 2


def fields(row: Document, is_column: IsColumn = no_column, prefix: str = "") -> Iterator[tuple[str, Any]]:
    """The fields of a row. Nested fields get names such as address.town. Raises ValueError if a column has some."""
    for own, value in row.items():
        name = f"{prefix}{own}"
        if not isinstance(value, dict):
            yield name, value
            continue
        inner = list(fields(value, is_column, f"{name}."))
        if inner and is_column(name) and not any(is_column(nested) for nested, _ in inner):
            shown = listed((repr(nested[:80]) for nested, _ in inner), _SHOWN_FIELDS)
            raise ValueError(
                f"the field {name[:80]!r} is an object with the fields {shown}, and not one value. Replace each such "
                'object by its value. If its keys label rows, use a list of rows, as with orient="records" in pandas'
            )
        yield from inner


def with_columns(document: Document, is_column: IsColumn) -> DocumentRows:
    """The rows of an object that has some of a model's columns. Other fields decide nothing. Raises ValueError."""
    kinds = {name: type(value) for name, value in document.items() if is_column(name)}
    if kinds and set(kinds.values()) == {list}:
        size = len(document[next(iter(kinds))])
        lists = {name: value for name, value in document.items() if isinstance(value, list)}
        return of_lists({name: cells for name, cells in lists.items() if name in kinds or len(cells) == size})
    columns = {name: document[name] for name in kinds}
    if _are_labelled_cells(columns):
        return _of_labelled_cells(columns)
    return _listed([document])


def has_cells(row: Document, is_column: IsColumn) -> bool:
    """Whether an object has a value, and not a list of them, for any of the columns."""
    return any(is_column(str(name)) and not isinstance(cell, list) for name, cell in row.items())


def check_no_wrappers(rows: Sequence[Any], is_column: IsColumn, path: tuple[str, ...] = ()) -> None:
    """Raises ValueError if the items only wrap longer lists of rows, such as one list for each meter."""
    first = rows[0] if rows else None
    if not isinstance(first, dict) or any(is_column(name) for name, _ in fields(first)):
        return
    for inner in _tables_in(first, path):
        if isinstance(inner.value, list) and inner.size > len(rows):
            raise _needs_choice("its rows are within a list, in the field", [inner])


def is_split(document: Document) -> bool:
    """Whether this is pandas' form `split`: a list of names, and a list of rows."""
    return isinstance(document.get("columns"), list) and is_list_of(document.get("data"), list)


def of_split(document: Document) -> DocumentRows:
    """The rows of a document in pandas' form `split`. Raises ValueError."""
    names, data, index = list(map(str, document["columns"])), document["data"], document.get("index")
    if len(set(names)) < len(names):
        raise ValueError("two of its columns have the same name")
    for number, row in enumerate(data, 1):
        if len(row) != len(names):
            raise ValueError(f"row {number} has {len(row)} cells for {len(names)} columns")
    rows = (dict(zip(names, row, strict=True)) for row in data)
    return DocumentRows(rows, len(data), index if isinstance(index, list) else None)


def of_lists(columns: dict[str, list[Any]]) -> DocumentRows:
    """The rows of an object that has a list for each column. Raises ValueError."""
    sizes = set(map(len, columns.values()))
    if len(sizes) > 1:
        raise ValueError("its columns have different lengths")
    return DocumentRows(
        (dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)), sizes.pop()
    )


def of_labelled_rows(document: Document) -> DocumentRows:
    return DocumentRows(document.values(), len(document), list(document))


def is_list_of(value: Any, kind: type) -> bool:
    return isinstance(value, list) and bool(value) and all(isinstance(item, kind) for item in value)


def _listed(rows: list[Any]) -> DocumentRows:
    return DocumentRows(rows, len(rows))


def _tables_in(document: Document, path: tuple[str, ...] = ()) -> Iterator[_Inner]:
    for name, value in document.items():
        below = (*path, str(name))
        if is_list_of(value, dict):
            yield _Inner(below, value, len(value))
        elif not isinstance(value, dict):
            continue
        elif is_split(value):
            yield _Inner(below, value, len(value["data"]))
        elif _are_plain_columns(list(value.values())):
            yield _Inner(below, value, len(next(iter(value.values()))))
        elif len(below) < _MAX_DEPTH:
            yield from _tables_in(value, below)


def _are_plain_columns(values: list[Any]) -> bool:
    if len(values) < 2 or not is_list_of(values, list) or len(set(map(len, values))) > 1:
        return False
    return all(cells and not isinstance(cells[0], dict | list) for cells in values)


def _only(tables: list[_Inner]) -> _Inner:
    """The outermost table. Raises ValueError unless all others are deeper and no longer, as lists of links are."""
    outermost, *others = sorted(tables, key=lambda table: len(table.path))
    if any(len(other.path) == len(outermost.path) or other.size > outermost.size for other in others):
        raise _needs_choice("it has rows in each of the fields", tables)
    return outermost


def _needs_choice(problem: str, tables: list[_Inner]) -> ValueError:
    longest_first = sorted(tables, key=lambda table: -table.size)
    names = listed((repr(".".join(table.path)) for table in longest_first), _SHOWN_FIELDS)
    advice = "Save the wanted rows as a file of their own"
    if isinstance(longest_first[0].value, list):
        advice += f", for example those of pandas.json_normalize(document, {list(longest_first[0].path)})"
    return ValueError(f"{problem} {names}. {advice}")


def _are_labelled_cells(columns: Document) -> bool:
    """Whether each column is an object with a cell for each row, and not one value with fields such as `quality`."""
    if not is_list_of(list(columns.values()), dict):
        return False
    labels = _inner_keys(columns)
    return len(labels) == 1 or _label_rows(labels)


def _of_labelled_cells(columns: dict[str, Document]) -> DocumentRows:
    labels = _inner_keys(columns)
    check_density(len(labels) * len(columns), sum(map(len, columns.values())))
    rows = ({name: cells.get(label) for name, cells in columns.items()} for label in labels)
    return DocumentRows(rows, len(labels), labels)


def _of_objects(document: dict[str, Document], is_column: IsColumn) -> DocumentRows | None:
    """The rows of an object whose objects are columns or rows; None if they are the nested fields of something else."""
    inner_keys = _inner_keys(document)
    if _are_values(inner_keys) or (any(map(is_column, document)) and _are_labelled_cells(document)):
        return _of_labelled_cells(document)
    if _are_values(document):
        return of_labelled_rows(document)
    first = next(iter(document.values()))
    if any(inner.keys() != first.keys() for inner in document.values()):
        return None
    if has_cells(first, is_column):
        return of_labelled_rows(document)
    if len(document) > len(inner_keys):  # most tables have more rows than columns
        return of_labelled_rows(document) if _label_rows(document) else None
    return _of_labelled_cells(document) if _label_rows(inner_keys) else None


def _inner_keys(objects: dict[str, Document]) -> list[Any]:
    return list(dict.fromkeys(key for inner in objects.values() for key in inner))


def _label_rows(keys: Collection[Any]) -> bool:
    """Whether these keys are the labels of rows, and not the names of fields."""
    return len(keys) > _MAX_FIELDS or _are_values(keys)


def _are_values(keys: Iterable[Any]) -> bool:
    """Whether the keys are numbers or dates, and so no names of fields."""
    return all(not isinstance(key, str) or key.isdecimal() or kind_of(key) == "value" for key in keys)


def check_density(cells: int, values: int) -> None:
    """Raises ValueError if a table would be nearly empty, so that time and memory follow the size of a document."""
    if cells > _FREE_CELLS + _CELLS_PER_VALUE * values:
        raise ValueError(
            f"its rows have too many different fields: {values:,} values would make a table of {cells:,} cells. "
            "Give all rows the same fields"
        )

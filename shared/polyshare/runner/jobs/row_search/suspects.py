"""Lists the *suspects* in a model's file: groups of values that may come from rows of the training data.

The caller then looks the values up in the data. A value is *telling* if it is unlikely to equal a cell by chance.
"""

from __future__ import annotations

import base64
import enum
import itertools
import json
import math
import operator
import re
import sys
import zipfile
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.saved import OBSERVED
from polyshare.runner.jobs.row_search.values import Value, Word, value_of, words_of
from polyshare.runner.jobs.row_search.xgboost_file import categories_in
from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.model_files.outline import Array, Instance, Unread, outline, unwrapped

# The attributes in which fitted estimators keep their data.
_ROWS = dict.fromkeys(("_fit_X", "X_fit_", "X_train_", "X_", "_raw_data", "orig_exog"), "the training rows")
_ROWS |= dict.fromkeys(("component_indices_", "core_sample_indices_", "cluster_centers_indices_"), "some training rows")
_ROWS |= {"support_vectors_": "the support vectors, which are training rows,"}
_EXTREMES = ("data_min_", "data_max_", "max_abs_", "center_", "quantiles_", "bin_edges_")
_CATEGORIES = ("categories_", "pandas_categorical")
_VOCABULARIES = ("vocabulary_", "word_index")

_LIBRARY = re.compile(r"(sklearn|imblearn|xgboost|lightgbm|catboost|statsmodels|keras|torch\.(nn|optim))\.")
_TABLE = re.compile(r".*\.\w*(DataFrame|Dataset|DataLoader|Subset|Pool)$|pyarrow\..*_table$")
_SEARCH_TREE = re.compile(r"sklearn\.neighbors\._(kd|ball)_tree\.")
_WEIGHT = re.compile(r"(^|\.)(weight|bias)(_\w+)?$")
_OUTLINED = (Format.PICKLE, Format.SKOPS, Format.TORCH_SAVE, Format.NPY, Format.NPZ, Format.LIGHTGBM)
_LEAST_CODE = 1000  # a smaller whole number equals some cell by chance, such as a row's number
_LEAST_DIGITS = 3  # likewise for a number with fewer significant digits
MANY = 20  # items of a collection that may be a vocabulary, or a list of records
_LEAST_FIELDS = 3  # of a record; a pair can be a category with its code
_DECIMALS = 9  # so that the rounding error of a sum doesn't hide a zero
_SAMPLED = 1000  # items from all over a longer collection


class ValueOrigin(enum.Enum):
    """What is known of some values before they are counted in the data."""

    CERTAIN = enum.auto()  # they are a finding, whatever the data contain
    EXTREMES = enum.auto()  # they are a column's extremes
    LEARNT = enum.auto()  # they are a column's categories or words, apart from those that the program has added
    UNKNOWN = enum.auto()


class SuspectValues(NamedTuple):
    kind: Reveal
    text: str
    origin: ValueOrigin = ValueOrigin.CERTAIN
    values: frozenset[Value] = frozenset()


UNREAD = SuspectValues(Reveal.ROWS, "any values that polyshare could not read")


def suspects_in(file: Path, path: str) -> set[SuspectValues]:
    """Returns the suspects in a file, or UNREAD if it can't be parsed. `path` is its path within the model."""
    try:
        return {one for one in _of_file(file, path) if one.values or one.origin is ValueOrigin.CERTAIN}
    except Exception:  # a file can have any structure
        return {UNREAD}


def suspects_in_metrics(file: Path) -> Iterator[SuspectValues]:
    """Yields the suspects among the names in metrics.json, because a program can report a score for each person.

    Lists are skipped: only the names in nested objects are published.
    """
    waiting = [outline(file)] if content.is_file(file) else []
    while waiting:
        if isinstance(members := waiting.pop(), dict):
            yield from of_collection(list(members))
            waiting += members.values()


def _of_file(file: Path, path: str) -> Iterator[SuspectValues]:
    saved_as = format_of(file)
    is_text = saved_as is None and file.suffix in (".json", ".txt")
    if saved_as is Format.TORCH_EXPORT and _has_example(file):
        yield SuspectValues(Reveal.ROWS, "the example input, which may be rows,")
    if saved_as is Format.KERAS:
        yield from _of_keras(file)
    if saved_as is Format.XGBOOST:
        yield _categories(categories_in(file.read_bytes()))
    if saved_as not in _OUTLINED and not is_text:
        return
    match outline(file, sys.maxsize):  # this process has a limit of its own
        case Unread() if not is_text:
            raise ValueError(path)
        case {"models": [*entries]} if path.endswith(f"{OBSERVED}/models.json"):
            for entry in entries:
                yield from _of_signature(entry["signature"], entry.get("extremes", ()))
        case {"nodes": [*nodes]} if f"{OBSERVED}/" in path:
            yield from _Walk().through(list(map(_constant, nodes)))
        case dict(signature) if file.name == "signature.json":
            yield from _of_signature(signature, ())
        case str(text) if is_text:
            yield from _Walk().through(text.splitlines())
        case outlined:
            yield from _Walk().through(outlined)


def _of_keras(file: Path) -> Iterator[SuspectValues]:
    """Yields the suspects in a .keras file. A given vocabulary is in config.json, and an adapted one has a file."""
    with zipfile.ZipFile(file) as archive:
        for name in archive.namelist():
            if name == "config.json":
                yield from _Walk().through(json.loads(archive.read(name)))
            elif name.endswith("/vocabulary.txt"):
                yield _words(set(archive.read(name).decode().splitlines()) - {"[UNK]"})


def _has_example(file: Path) -> bool:
    """Whether an exported program has an example input, other than zeros."""
    with zipfile.ZipFile(file) as archive:
        for name in filter(re.compile(r"sample_inputs/|example_inputs").search, archive.namelist()):
            if not archive.getinfo(name).file_size:
                continue
            with zipfile.ZipFile(archive.open(name)) as saved:
                tensors = [saved.read(member) for member in saved.namelist() if "/data/" in member]
            if any(data.strip(b"\0") for data in tensors):
                return True
    return False


def _of_signature(signature: dict[str, Any], scalers: Sequence[str]) -> Iterator[SuspectValues]:
    """Yields the suspects in a model's description. `scalers` names its steps that keep exact extremes."""
    features = signature.get("encoding") or ()
    yield _categories(feature["equals"] for feature in features if "equals" in feature)
    yield _words(feature["word"] for feature in features if "word" in feature)
    for column in signature.get("columns") or ():
        if isinstance(column, dict) and column.get("categories") == []:  # the observer has withheld them
            yield SuspectValues(
                Reveal.CATEGORIES, f"the hashes of rare categories in {signature.get('model')}, as noted"
            )
        elif isinstance(column, dict):
            yield _categories(column.get("categories", ()))
    for name in ("classes", "labels"):
        yield _classes(signature.get(name) or ())
    steps = [*(signature.get("steps") or ()), signature.get("answer_scale") or {}]
    if not scalers:
        yield from _Walk().through(steps)
        return
    lows, widths = (list(_leaves([step.get(name) for step in steps])) for name in ("mean", "std"))
    ends = [*lows, *map(operator.add, lows, widths)]
    yield _extremes(" and ".join(scalers), (round(end, _DECIMALS) for end in ends))


def _constant(node: list[Any]) -> Any:
    """Returns the numbers of a node in the recorded structure of a network, or None if the node is no vector."""
    match node:
        case ["tensor" | "array", str(data), shape, "float32" | "float64" as dtype, *_] if math.prod(shape) > 1:
            return Array((math.prod(shape),), dtype="f4" if dtype == "float32" else "f8", data=base64.b64decode(data))
        case ["list" | "tuple", [*items]]:
            return [item for item in items if isinstance(item, float)]
    return None


class _Walk:
    """Visits the objects of one file. A *loose* object is no part of a library's estimator or layer."""

    def __init__(self) -> None:
        self._seen: dict[int, Any] = {}
        self._widths: set[int] = set()  # of the models' inputs
        self._weights: set[tuple[int, ...]] = set()
        self._loose: set[tuple[int, ...]] = set()

    def through(self, outlined: Any) -> Iterator[SuspectValues]:
        yield from self._visit(outlined, is_loose=True)
        for shape in self._loose - self._weights:  # an optimiser's state has the shapes of the weights
            has_rows = len(set(shape)) > 1 and shape[0] > 1  # a square one is usually a confusion matrix
            if has_rows and self._widths & {shape[1], shape[-1]}:
                yield SuspectValues(Reveal.ROWS, "a table beside the model")

    def _visit(self, value: Any, *, is_loose: bool) -> Iterator[SuspectValues]:
        value = _plain(value)
        if isinstance(value, int | float | None) or id(value) in self._seen:
            return
        self._seen[id(value)] = value
        parts: list[Any] = []
        match value:
            case str() if value.startswith("tree\nversion="):
                yield from _of_lightgbm(value)
            case Instance() if _TABLE.match(value.name) or (is_loose and value.name.startswith("scipy.sparse.")):
                yield SuspectValues(Reveal.ROWS, "a table")
            case Instance():
                yield from self._of_instance(value)
                is_loose = value.name.startswith("__main__.") or (is_loose and not _LIBRARY.match(value.name))
                parts = [value.items, value.state, *value.arguments]
            case Array() if value.dtype.startswith("O"):
                parts = [value.values()]
            case Array() if is_loose and value.has_records:
                yield SuspectValues(Reveal.ROWS, "a table")
            case Array() if is_loose:
                self._loose.add(value.shape)
                yield from of_collection(_sample(value.values()))
            case dict() if _are_weights(value):
                yield from self._of_weights(value)
                parts = [part for part in map(_plain, value.values()) if not isinstance(part, Array)]
            case dict():
                parts = [list(value), list(value.values())]
            case list() | tuple() | set() | frozenset():
                parts = list(map(_plain, _sample(list(value))))
                if is_loose:
                    yield from _of_columns(list(_columns(parts)))
                    is_loose = len(parts) < MANY or not all(map(_is_record, parts))
        for part in parts:
            yield from self._visit(part, is_loose=is_loose)

    def _of_instance(self, instance: Instance) -> Iterator[SuspectValues]:
        if _SEARCH_TREE.match(instance.name):
            yield SuspectValues(Reveal.ROWS, "the training rows")
        if not isinstance(instance.state, dict):
            return
        state = {name: value for name, value in instance.state.items() if value is not None}
        self._widths.update(state[name] for name in ("n_features_in_", "_n_features") if name in state)
        yield from (SuspectValues(Reveal.ROWS, _ROWS[name]) for name in _ROWS if name in state)
        ends = set(_leaves([state.get(name) for name in _EXTREMES])) - set(_leaves(state.get("feature_range")))
        yield _extremes(instance.name.rpartition(".")[2], ends)
        yield _categories(_leaves([state.get(name) for name in _CATEGORIES]))
        yield from (_words(state[name]) for name in _VOCABULARIES if isinstance(state.get(name), dict))
        yield from of_collection(list(_leaves(state.get("X_thresholds_"))))  # these can also be a model's scores
        if instance.name.startswith("xgboost.") and "handle" in state:
            yield _categories(categories_in(_bytes_of(state["handle"])))
        if "bsplines_" in state:
            yield SuspectValues(Reveal.EXTREMES, "the exact extremes, as knots of splines,")
        yield _classes(_leaves(state.get("classes_")))
        yield from _of_dummy_columns(_leaves(state.get("feature_names_in_")))

    def _of_weights(self, weights: dict[Any, Any]) -> Iterator[SuspectValues]:
        """Note the shapes of a state dict's tensors, and yield a suspect if a tensor is a slice of a larger one.

        For a slice such as X[:6], torch.save writes all of X.
        """
        tensors = [tensor for tensor in map(_plain, weights.values()) if isinstance(tensor, Array)]
        if not self._weights:
            self._widths.update([tensor.shape[1] for tensor in tensors if len(tensor.shape) > 1][:1])
        self._weights.update(tensor.shape for tensor in tensors)
        used: Counter[tuple[str, int]] = Counter()
        for tensor in tensors:
            used[tensor.storage or ("", 0)] += math.prod(tensor.shape)
        if any(count < length for (_, length), count in used.items()):
            yield SuspectValues(Reveal.ROWS, "the whole tensor that a weight was sliced from")


def _of_lightgbm(text: str) -> Iterator[SuspectValues]:
    ranges = text.partition("\nfeature_infos=")[2].partition("\n")[0]
    yield _extremes("LightGBM", (end for pair in re.findall(r"\[(\S+):(\S+)\]", ranges) for end in pair))
    yield _categories(_leaves(json.loads(text.partition("\npandas_categorical:")[2] or "null")))
    yield from _of_dummy_columns(text.partition("\nfeature_names=")[2].partition("\n")[0].split())


def _of_dummy_columns(names: Iterable[Any]) -> Iterator[SuspectValues]:
    """Yields the categories in the names of one-hot columns, such as `owner_Ada` from get_dummies."""
    by_column = defaultdict(list)
    for column, _, category in (str(name).rpartition("_") for name in names):
        by_column[column].append(category)
    for categories in (found for column, found in by_column.items() if column and len(found) > 1):
        yield SuspectValues(
            Reveal.CATEGORIES, "rare categories as names of columns", ValueOrigin.UNKNOWN, _telling(categories)
        )


def _of_columns(columns: Sequence[Sequence[Any]]) -> Iterator[SuspectValues]:
    """Yields the suspects of each column. A rare text with several further fields counts as a person's record."""
    for suspect in itertools.chain.from_iterable(map(of_collection, columns)):
        is_record = len(columns) >= _LEAST_FIELDS and suspect.kind is Reveal.CATEGORIES
        yield suspect._replace(kind=Reveal.ROWS, text="records of the data") if is_record else suspect


def of_collection(cells: Sequence[Any]) -> Iterator[SuspectValues]:
    """Yields the suspects in a program's own list or array. Only the data can show where its values come from."""
    texts = {cell for cell in cells if isinstance(cell, str)}
    numbers: list[float] = [cell for cell in cells if isinstance(cell, float) and _has_many_digits(cell)]
    if len(texts) > 1:
        yield SuspectValues(Reveal.CATEGORIES, "rare texts of the data", ValueOrigin.UNKNOWN, _telling(texts))
        yield from _of_dummy_columns(texts)
    if len(texts) >= MANY:
        words = frozenset(Word(text.casefold()) for text in texts)
        yield SuspectValues(Reveal.CATEGORIES, "rare texts of the data", ValueOrigin.UNKNOWN, words)
    whole = {cell for cell in cells if isinstance(cell, int) and abs(cell) >= _LEAST_CODE}
    if len(whole) >= MANY:  # a few can be sizes, which equal the numbers of some rows by chance
        numbers += whole
    if len(set(numbers)) > 1:
        yield SuspectValues(
            Reveal.ROWS, "exact numbers of single rows", ValueOrigin.UNKNOWN, frozenset(map(value_of, numbers))
        )


def _extremes(owner: str, numbers: Iterable[Any]) -> SuspectValues:
    values = frozenset(map(value_of, numbers)) - {0.0}
    return SuspectValues(
        Reveal.EXTREMES, f"the exact extremes or quantiles that {owner[:60]} keeps", ValueOrigin.EXTREMES, values
    )


def _categories(categories: Iterable[Any]) -> SuspectValues:
    return SuspectValues(Reveal.CATEGORIES, "categories that may be rare", ValueOrigin.LEARNT, _telling(categories))


def _classes(classes: Iterable[Any]) -> SuspectValues:
    return SuspectValues(Reveal.CATEGORIES, "rare classes", ValueOrigin.UNKNOWN, _telling(classes))


def _words(terms: Iterable[Any]) -> SuspectValues:
    words = words_of(map(str, terms))
    return SuspectValues(Reveal.CATEGORIES, "words that may be rare", ValueOrigin.LEARNT, frozenset(map(Word, words)))


def telling_cells(cells: Iterable[str | float]) -> frozenset[Value]:
    """The cells of a table's column that would not equal a cell of the data by chance."""
    listed = list(cells)
    fractions = (cell for cell in listed if isinstance(cell, float) and cell % 1 and _has_many_digits(cell))
    return _telling(listed).union(map(value_of, fractions))


def _telling(categories: Iterable[Any]) -> frozenset[Value]:
    """Returns the telling values among some categories: all but empty texts, NaN and small numbers."""
    values = (value_of(one) for one in categories if isinstance(one, str | int | float))
    return frozenset(one for one in values if one and (isinstance(one, str) or abs(one) >= _LEAST_CODE))


def _has_many_digits(number: float) -> bool:
    return math.isfinite(number) and float(f"{number:.{_LEAST_DIGITS - 1}g}") != float(f"{number:.7g}")


def _are_weights(mapping: dict[Any, Any]) -> bool:
    """Whether this is the state of a module of PyTorch."""
    named = (_plain(part) for name, part in mapping.items() if isinstance(part, Instance) and _WEIGHT.search(str(name)))
    return any(isinstance(tensor, Array) and tensor.storage for tensor in named)


def are_codes(cells: Sequence[Any]) -> bool:
    """Whether the cells are consecutive whole numbers from 0 or 1, in any order. They may repeat."""
    if not cells or not all(isinstance(cell, int | float) and cell % 1 == 0 for cell in cells):
        return False
    return min(cells) in (0, 1) and len(set(cells)) == max(cells) - min(cells) + 1


def _sample(items: list[Any]) -> list[Any]:
    if are_codes(items):
        return []
    return items[:: len(items) // _SAMPLED + 1]


def _is_record(item: Any) -> bool:
    return isinstance(item, dict | list | tuple)


def _columns(items: list[Any]) -> Iterable[Sequence[Any]]:
    """The columns of a list of records. Any other list is one column."""
    if not all(map(_is_record, items)):
        return [items]
    return zip(*(map(_plain, item.values() if isinstance(item, dict) else item) for item in items), strict=False)


def _leaves(value: Any) -> Iterator[Any]:
    """The numbers and texts in nested lists and arrays."""
    match _plain(value):
        case Array() as array:
            yield from _leaves(array.values())
        case [*items]:
            for item in items:
                yield from _leaves(item)
        case str() | int() | float() as leaf:
            yield leaf


def _bytes_of(value: Any) -> bytes:
    """Earlier protocols of pickle store a bytearray as a call, and its bytes as a text."""
    while isinstance(value, Instance):
        value = value.arguments[0]
    return value.encode("latin-1") if isinstance(value, str) else bytes(value)


def _plain(value: Any) -> Any:
    return unwrapped(value) if isinstance(value, Instance) else value

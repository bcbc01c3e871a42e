"""Parses the `--param` values that tell the data loader what it would otherwise detect, such as the separator."""

from __future__ import annotations

import json
import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from polyshare.toolkit.data.charset_names import is_charset
from polyshare.toolkit.data.decisions import Decisions
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.report import Unreadable

# These hold only for the files of the training's dataset.
LAYOUT = ("files", "separator", "skip", "header", "hidden_rows")
TRAINING = ("task", "time", "group", "split", "texts")  # these don't change how further rows are read
ALL, NONE = "all", "none"  # as the value of `valid`; as that of `time` or `group`, for a model of windows
# These parameters turn off the checks for doubtful input. They are for rows that the user's own program has already
# answered, and that must be taken as that program took them.
AS_GIVEN = {"valid": ALL} | dict.fromkeys(("same_units", "span_gaps", "by_position", "midnight", "empty_rows"), "true")
_ZONE = re.compile(r"[A-Z][\w+/-]*|[-+](0\d|1[0-4]):[0-5]\d")
_NUMBER = r"[-+]?[\d.]+"
_SEVERAL_VALUES = re.compile(rf"[;|]|(^|:)({_NUMBER}(\s+{_NUMBER})+|{_NUMBER}/{_NUMBER})$")  # 77;88, 77 88 or 77/88


@dataclass(frozen=True)
class Options:
    """See the table of parameters in docs/data.md."""

    target: str | None = None
    files: tuple[str, ...] = ()
    sheet: str | None = None
    hidden_rows: str | None = None  # "use" or "skip"
    charset: str | None = None
    separator: str | None = None
    skip: int = 0
    header: bool | None = None
    decimal: str | None = None
    dates: str | None = None
    missing: tuple[str, ...] | None = None
    valid: tuple[str, ...] = ()  # numbers that look like error codes, and are real values; or ALL
    numbers: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    texts: tuple[str, ...] = ()
    drop: tuple[str, ...] = ()
    task: str | None = None
    time: str | None = None
    group: str | None = None
    split: str | None = None
    image_size: int = 64
    prepared: bool = False  # whether values that look raw are prepared ones
    # Whether the user confirms that an unknown unit is another spelling of the training's unit.
    same_units: bool = False
    span_gaps: bool = False  # whether a window may have any steps in time
    by_position: bool = False  # whether a header's columns are in the order of a model that knows no names
    zone: str | None = None  # of the training's times, unless they show theirs
    midnight: bool = False  # whether a date without a time means 00:00
    empty_rows: bool = False  # whether a row without any value gets an answer
    trained: Decisions = field(default_factory=Decisions)
    originals: bool = False  # whether tables also keep the values of Parquet and JSON in their own types

    @classmethod
    def of(cls, parameters: Mapping[str, str]) -> Options:
        """Parse parameters as users type them. Raises Unreadable naming an unknown or invalid one."""
        values = {}
        for name, text in parameters.items():
            if name not in PARAMETERS:
                raise Unreadable(f"there is no parameter {name!r}; there are {', '.join(PARAMETERS)}")
            parse, rule = PARAMETERS[name]
            try:
                values[name] = parse(text)
            except (ValueError, LookupError) as error:
                raise Unreadable(f"{name} is {rule}, not {text!r}") from error
        return cls(**values)

    def for_column(self, name: str) -> Options:
        """The options for the cells of one column: missing=pulse:99 means missing=99 in the column pulse."""
        own = [value for column, value in self.missing_by_column() if key(column) == key(name)]
        return replace(self, missing=(*(self.missing or ()), *own)) if own else self

    def is_valid(self, number: float) -> bool:
        """Whether the user has stated that a number is no error code. It may have been rounded to float32."""
        return ALL in self.valid or any(math.isclose(number, float(text), rel_tol=1e-6) for text in self.valid)

    def missing_by_column(self) -> list[tuple[str, str]]:
        """The column and the value of each item COLUMN:VALUE of `missing`. A word such as Err:502 has that form too."""
        parts = [item.rpartition(":") for item in self.missing or ()]
        return [(column.strip(), value.strip()) for column, _, value in parts if column]


def check_missing(parameters: Mapping[str, str]) -> None:
    """Raises Unreadable if one item of `missing` seems to be several values, such as 77;88.

    `Options.of` doesn't check this, because the stored parameters of a model can have such an item.
    """
    text = parameters.get("missing", "")
    for item in () if text.startswith("[") else text.split(","):
        if _SEVERAL_VALUES.search(item.strip()):
            raise Unreadable(
                f"missing={text} has the item {item!r}, which is no list: separate the values with commas, as in "
                f"77,88 or a:77,a:88. For a cell with exactly this text, write the list as {json.dumps([item])}"
            )


def _list(text: str) -> tuple[str, ...]:
    if text.startswith('{"'):
        raise ValueError("an object is no list")
    items = json.loads(text) if text.startswith("[") else text.split(",")
    return tuple(str(item).strip() for item in items)


def _numbers(text: str) -> tuple[str, ...]:
    return (ALL,) if text == ALL else tuple(str(float(item)) for item in _list(text))


def _choice(values: Mapping[str, object]) -> Callable[[str], object]:
    return lambda text: values[text.lower()]


def _one_of(*words: str) -> tuple[Callable[[str], object], str]:
    return _choice({word: word for word in words}), f"{', '.join(words[:-1])} or {words[-1]}"


def _between(low: int, high: int) -> Callable[[str], int]:
    return lambda text: low + range(low, high + 1).index(int(text))


def _charset(text: str) -> str:
    if not is_charset(text):
        raise LookupError(text)
    return text


def _zone(text: str) -> str:
    if not _ZONE.fullmatch(text):
        raise LookupError(text)
    return text


def _separator(text: str) -> str:
    found = {"tab": "\t", "\\t": "\t", "space": " ", "comma": ",", "semicolon": ";"}.get(text.lower(), text)
    if len(found.encode()) != 1 or found in '"\r\n\0':
        raise ValueError
    return found


_LIST = _list, 'a list, such as a,b or ["a", "b"]'
_FLAG = _choice({"true": True, "false": False}), "true or false"
PARAMETERS: dict[str, tuple[Callable[[str], Any], str]] = {
    "target": (str, "a column"),
    "files": _LIST,
    "sheet": (str, "a name"),
    "hidden_rows": _one_of("use", "skip"),
    "charset": (_charset, "a character set, such as cp1252"),
    "separator": (_separator, "comma, semicolon, tab, space or one ASCII character"),
    "skip": (_between(0, 1_000_000), "a number of lines"),
    "header": _FLAG,
    "prepared": _FLAG,
    "same_units": _FLAG,
    "span_gaps": _FLAG,
    "by_position": _FLAG,
    "midnight": _FLAG,
    "empty_rows": _FLAG,
    "zone": (_zone, "a time zone, such as Europe/Vienna, UTC or +01:00"),
    "decimal": (_choice({"point": ".", ".": ".", "comma": ",", ",": ","}), "point or comma"),
    "dates": _one_of("dmy", "mdy", "ymd"),
    "missing": _LIST,
    "valid": (_numbers, f"a list of numbers, or {ALL}"),
    "numbers": _LIST,
    "categories": _LIST,
    "texts": _LIST,
    "drop": _LIST,
    "task": _one_of("classification", "regression"),
    "time": (str, "a column"),
    "group": (str, "a column"),
    "split": _one_of("random", "order", "blocks", "none"),
    "image_size": (_between(8, 512), "8 to 512 pixels"),
}

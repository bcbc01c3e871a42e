"""Parses cells that are numbers, with either decimal mark, and with thousands, a currency or a unit.

A *mark* is the decimal mark, "." or ",". A cell such as 1,5 *needs* one mark, whereas 1,234 is ambiguous.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np
import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data import units
from polyshare.toolkit.data.cells import time_units, words
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable
from polyshare.toolkit.data.table import Cells, Table, distinct, first_with, flags

_WITH_MARKS = (  # D is the decimal mark, and G the one between groups of digits
    r"^[-+]?(?:(?:\d+|[1-9]\d{0,2}(?:[G '’]\d{3})+|[1-9]\d?(?:[G]\d\d)+[G]\d{3})(?:[D]\d*)?|[D]\d+)(?:e[-+]?\d+)?$"
)
_BY_MARK = {mark: _WITH_MARKS.replace("D", mark).replace("G", other) for mark, other in (".,", ",.")}
_CURRENCY = r" ?(?i:(?:us|r)?\$|[€£¥₹₽₩₺]|eur\b|usd\b|gbp\b|chf\b) ?"
_NUMBER_AND_REST = r"^(?P<number>[-+]?[.,]?\d[\d.,'’ ]*(?:[eE][-+]?\d+)?) ?(?P<rest>.*)"
_LOOKS_LIKE = re.compile(
    rf"[-+−(]?(?:{_CURRENCY})?-?(?:\d+(?:[.,'’\s]\d+)*[.,]?|[.,]\d+)(?:e[-+]?\d+)?\s?(?:%|{_CURRENCY})?\)?|[-+]?inf",
    re.IGNORECASE,
)
_PLAIN = re.compile(r"-?\d+(\.\d+)?(e[-+]?\d{1,2})?", re.ASCII)
_PLAIN_GAPS = ("", "NA", "N/A", "?", "null", "NULL")
_WITH_COMMAS = "0123456789-,"
_POWERS = np.array([1, 10, 100])  # the least numbers of one, two and three digits
_FEW_ROWS = 16  # Python reads so few cells faster than it calls Arrow
SAMPLE = 200  # rows that show how a file writes numbers
_MAX_SUFFIXES = 100  # a column with more different texts after its numbers has no units
_MAX_LENGTH = 64  # a longer text is not a number
_ADVICE = "--param decimal=point or decimal=comma"


@dataclass(frozen=True)
class Numbers:
    """A column in float64. Missing values and other texts are NaN."""

    values: np.ndarray
    others: np.ndarray = field(default_factory=lambda: np.zeros(0, np.int64))  # rows with other texts
    unit: str = ""  # the unit that every number has, or was converted to; percentages are divided by 100
    assumed: str = ""  # a notice, such as of a decimal mark that only the rest of the file shows
    ambiguous: Unreadable | None = None  # to raise if the column is used as numbers
    mark: str = ""  # the decimal mark, if cells such as 1,234 needed one
    currency: str = ""
    # The units that don't convert, each with its first row.
    other_units: Mapping[str, int] = field(default_factory=dict)
    written: np.ndarray | None = None  # the numbers before their conversion, if there was one

    @property
    def as_written(self) -> np.ndarray:
        """The numbers before any conversion of their unit. Error codes such as -999 are recognised among these."""
        return self.values if self.written is None else self.written

    @property
    def other_unit(self) -> tuple[int, str] | None:
        """The first row that has another unit, and that unit."""
        return min(((row, unit) for unit, row in self.other_units.items()), default=None)


class TrainedUnit(NamedTuple):
    """The unit of a column in the training. Without a `text`, it had none."""

    text: str
    is_lower: bool = False  # whether the training recorded it in lower case

    def spelled(self, unit: str) -> str:
        """This unit's text for a cell's unit that equals it; else the cell's."""
        return self.text if self.is_lower and unit.lower() == self.text else unit


def looks_like(text: str) -> bool:
    return len(text) < _MAX_LENGTH and _LOOKS_LIKE.fullmatch(text) is not None


def read(
    table: Table, name: str, options: Options, room: np.ndarray | None = None, trained: TrainedUnit | None = None
) -> Numbers:
    """A column's numbers, in the `trained` unit or else in its most frequent unit.

    They may be written to the array `room`, which saves a copy.
    """
    options = options.for_column(name)
    if options.trained.duration_unit(name) or options.trained.unix_unit(name):
        trained = None
    found = _as_written(table, name, options, room, trained)
    if codes := words.missing_numbers(options):
        found = _without(found, words.are_codes(found.as_written, codes))
    if unit := options.trained.duration_unit(name):
        return _as_durations(table, name, found, unit)
    if unit := options.trained.unix_unit(name):
        found = _as_unix_times(table, name, found, unit, replace(options, missing=None))
        spans = time_units.missing_spans(options, unit)
        return _without(found, time_units.are_within(found.values, spans)) if spans else found
    if name in table.durations:
        return replace(found, assumed=time_units.unit_notice(table, name))
    return found


def in_unit(found: Numbers, unit: str, options: Options) -> Numbers:
    """The numbers converted to a unit. They are unchanged if that is impossible."""
    if not (found.unit and unit) or found.unit == unit:
        return found
    factor = factor_between(found.unit, unit, options)
    if np.isnan(factor):
        return found
    return replace(found, values=found.values * factor, unit=unit, written=found.as_written)


def factor_between(given: str, wanted: str, options: Options) -> float:
    """The factor from the `Numbers` of one unit to those of another. NaN if it isn't known."""
    return _factor(given, wanted, options) * _divisor(given) / _divisor(wanted)


def quantities(texts: Sequence[str]) -> list[tuple[str, str]]:
    """The number, and the unit with the currency, of those texts that are a number. A plain one has no unit."""
    written = _normal(pa.array(texts, pa.string()))
    signs = pc.struct_field(pc.extract_regex(written, f"(?P<sign>{_CURRENCY})"), "sign").fill_null("")
    bare, suffixes, positions = _split(pc.replace_substring_regex(written, f"^(-?){_CURRENCY}|{_CURRENCY}$", r"\1"))
    is_number = np.logical_or(*_fits(bare.fill_null("")))
    parts = zip(bare.to_pylist(), signs.to_pylist(), suffixes.take(positions).to_pylist(), strict=True)
    numeric = itertools.compress(parts, is_number)
    return [(number, sign.strip() + rest) for number, sign, rest in numeric if not rest or units.is_unit(rest)]


def _without(found: Numbers, is_gap: np.ndarray) -> Numbers:
    written = None if found.written is None else np.where(is_gap, np.nan, found.written)
    return replace(found, values=np.where(is_gap, np.nan, found.values), written=written)


def _as_durations(table: Table, name: str, written: Numbers, unit: str) -> Numbers:
    if name in table.durations:
        return Numbers(time_units.converted(written.values, table.durations[name], unit))
    values = time_units.of_durations(table, name, unit)
    rest = np.where(np.isnan(values), written.values, np.nan)
    others = written.others[np.isnan(values[written.others])]
    return Numbers(np.where(rest == 0, 0, values), others, ambiguous=time_units.no_unit_problem(table, name, rest))


def _as_unix_times(table: Table, name: str, written: Numbers, unit: str, options: Options) -> Numbers:
    if problem := time_units.other_unit_problem(table, name, written.values, unit):
        return replace(written, ambiguous=problem)
    rows = written.others
    dated = time_units.of_dates(table, name, rows, unit, options)
    if np.isnan(dated).all():
        return written
    values = written.values.copy()
    values[rows] = dated
    notice = f"the dates in column {name!r} of {table.file} are read as Unix times; those without a zone as UTC"
    return Numbers(values, written.others[np.isnan(values[written.others])], assumed=notice)


def _as_written(
    table: Table, name: str, options: Options, room: np.ndarray | None, trained: TrainedUnit | None
) -> Numbers:
    cells = table.columns[name]
    found = None
    if cells.type != pa.string():
        found = Numbers(cells.cast(pa.float64(), safe=False).to_numpy())
    elif _can_be_plain(table, name, options):
        found = _plain(cells, room)
        if found and table.conventions and (row := first_with(cells, ".")) >= 0:
            table.conventions.marks[name] = {"."}
            table.conventions.use(name, ".", table.where(row, name))
    return found or _plain_with_commas(table, name, options) or _spelled(table, name, options, trained)


def _can_be_plain(table: Table, name: str, options: Options) -> bool:
    """Whether nothing says that points mark thousands."""
    is_point_assumed = _assumed(table, options, has_commas=False) == "."
    is_comma_trained = _binding_mark(table, name, options, has_commas=False) == ","
    return is_point_assumed and not is_comma_trained and "," not in _needed_earlier(table, name)


def decimal_mark(table: Table) -> str:
    """The decimal mark that the first rows of a file show; empty if they show none, or both."""
    if not table.decimal_marks:
        heads = (cells[:SAMPLE] for cells in table.columns.values() if cells.type == pa.string())
        sample = pa.chunked_array([chunk for cells in heads for chunk in cells.chunks], pa.string())
        table.decimal_marks.append(mark_in(sample))
    return table.decimal_marks[0]


def mark_in(texts: Any) -> str:
    """The decimal mark that an Arrow array of texts shows; empty if it shows none, or both."""
    bare = pc.replace_substring_regex(pc.utf8_lower(_normal(texts.unique())), f"{_CURRENCY}| ?%", "")
    return _only(_needed(*_fits(bare)))


def _plain(cells: Cells, room: np.ndarray | None) -> Numbers | None:
    """Parse numbers as programs write them, which is fast. Returns None if a cell has another spelling."""
    values, start = np.empty(len(cells)) if room is None else room, 0
    if len(cells) <= _FEW_ROWS:
        texts = cells.to_pylist()
        if all(text in _PLAIN_GAPS or _PLAIN.fullmatch(text) for text in texts):
            values[:] = [np.nan if text in _PLAIN_GAPS else float(text) for text in texts]
            return Numbers(values)
    gaps = None
    for chunk in (*cells[:SAMPLE].chunks, *cells[SAMPLE:].chunks):  # a cast that fails is slow, so start small
        while True:
            try:
                known = chunk if gaps is None else pc.if_else(pc.is_in(chunk, gaps), "nan", chunk)
                values[start : start + len(chunk)] = known.cast(pa.float64()).to_numpy()
                break
            except pa.ArrowInvalid:
                if gaps is not None:
                    return None
                gaps = pa.array(_PLAIN_GAPS)
        start += len(chunk)
    return Numbers(values)


def _plain_with_commas(table: Table, name: str, options: Options) -> Numbers | None:
    """A fast path for `_spelled`, for cells of only digits, a minus and a decimal comma. Returns None for others."""
    cells = table.columns[name]
    if options.missing or len(cells) <= _FEW_ROWS:
        return None
    if any(text.strip(_WITH_COMMAS) and text not in _PLAIN_GAPS for text in cells[:_FEW_ROWS].to_pylist()):
        return None
    rows = np.flatnonzero(~flags(pc.is_in(cells, pa.array(_PLAIN_GAPS))))
    filled = cells.take(rows).combine_chunks()
    _, offsets, data = filled.buffers()
    written = bytes(data or b"")
    if not written or written.translate(None, _WITH_COMMAS.encode()):
        return None
    with_points = pa.StringArray.from_buffers(len(filled), offsets, pa.py_buffer(written.replace(b",", b".")))
    try:
        parsed = with_points.cast(pa.float64()).to_numpy()
    except pa.ArrowInvalid:
        return None

    comma = pc.find_substring(filled, ",").to_numpy()
    digits, decimals = comma - (parsed < 0), pc.binary_length(filled).to_numpy() - comma - 1
    starts_like_thousands = (digits >= 1) & (digits <= 3) & (np.abs(parsed) >= _POWERS.take(digits - 1, mode="clip"))
    is_unclear = starts_like_thousands & (decimals == 3)  # such as 1,234
    needed = {","} if np.any((comma >= 0) & ~is_unclear) else set()
    unclear_row = int(rows[is_unclear.argmax()]) if is_unclear.any() else None
    mark, assumed, ambiguous = _settle(table, name, options, needed, unclear_row, has_commas=True)
    if unclear_row is not None and mark != ",":
        return None
    values = np.full(len(cells), np.nan)
    values[rows] = parsed
    return Numbers(values, assumed=assumed, ambiguous=ambiguous, mark=mark)


def _spelled(table: Table, name: str, options: Options, trained: TrainedUnit | None) -> Numbers:
    """Parse a column of numbers in any spelling. This is the general and slow path."""
    written, codes = distinct(table.columns[name])
    written = _normal(written)
    values = pc.utf8_lower(written)
    missing = flags(pc.is_in(values, pa.array(words.missing_values(options))))
    point, comma = _fits(values)
    measured, currency = _Measured(values), ""
    if not np.all(point | comma | missing):
        written, currency = _without_currency(pc.if_else(missing, "", written))
        is_stated = name in map(table.find, options.numbers)
        measured = _without_units(written, codes, options, trained, is_stated=is_stated)
        values = measured.numbers
        point, comma = _fits(values)
    point, comma = point & ~missing, comma & ~missing
    as_point, as_comma = _parsed(values, point, "."), _parsed(values, comma, ",")
    unclear = point & comma & (as_point != as_comma)  # such as 1,234
    has_commas = bool(unclear.any() and pc.any(pc.match_substring(values.filter(unclear), ",")).as_py())
    unclear_row = int(np.argmax(unclear[codes])) if unclear.any() else None
    needed = _needed(point, comma)
    mark, assumed, ambiguous = _settle(table, name, options, needed, unclear_row, has_commas=has_commas)
    parsed = np.where(comma & (~point | (mark == ",")), as_comma, as_point)
    for sign, infinity in ((r"\+?", np.inf), ("-", -np.inf)):
        parsed[flags(pc.match_substring_regex(values, f"^{sign}inf(inity)?$")) & ~missing] = infinity
    others = np.flatnonzero((np.isnan(parsed) & ~missing)[codes])
    found = Numbers(parsed[codes], others, measured.unit, assumed, ambiguous, mark, currency, measured.other_units)
    if not measured.unit:
        return found
    if not assumed and np.any(measured.factors != 1):
        assumed = f"column {name!r} of {table.file} has other units, which are converted to {measured.unit}"
    converted = parsed * measured.factors / measured.divisors
    return replace(found, values=converted[codes], written=found.values, assumed=assumed)


def _settle(
    table: Table, name: str, options: Options, needed: set[str], unclear_row: int | None, *, has_commas: bool
) -> tuple[str, str, Unreadable | None]:
    """Record the marks that a column's cells need.

    If `unclear_row` has a cell such as 1,234, return `_decide`'s result.
    """
    needed = needed | _needed_earlier(table, name)
    if table.conventions and needed:
        table.conventions.marks[name] = needed
        table.conventions.check(name, [_only(needed) or options.decimal], table.where(0), _ADVICE)
    if unclear_row is None:
        return "", "", None
    return _decide(table, name, unclear_row, needed, options, has_commas=has_commas)


def _decide(
    table: Table, name: str, row: int, needed: set[str], options: Options, *, has_commas: bool
) -> tuple[str, str, Unreadable | None]:
    """Choose the decimal mark for cells such as 1,234, of which `row` has the first.

    Returns the mark, a notice or "", and an error if nothing decides.
    """
    where, sign = table.where(row, name), "comma" if has_commas else "point"
    if needed:  # if the column needs both marks, the rest of the file can't decide
        mark = _only(needed) or options.decimal or ""
    else:
        mark = _assumed(table, options, has_commas=has_commas)
    if not mark:
        return "", "", Unreadable(f"{where}: the {sign} can mark decimals or thousands. Choose with {_ADVICE}")
    if mark != (_binding_mark(table, name, options, has_commas=has_commas) or mark):
        problem = f"the {sign} can mark decimals or thousands, and the file differs from the training's"
        return "", "", Unreadable(f"{where}: {problem}. Choose with {_ADVICE}")
    if table.conventions:
        where = table.conventions.use(name, mark, where)
    marks = "thousands" if has_commas == (mark == ".") else "decimals"
    if marks == "thousands" and not needed and not options.decimal:
        return mark, f"{where}: {sign}s are read as marks of thousands ({_ADVICE})", None
    if table.conventions and mark != (options.decimal or _usual(table, options, has_commas=has_commas)):
        return mark, f"{where}: {sign}s are read as marks of {marks}, as other cells show ({_ADVICE})", None
    return mark, "", None


def _binding_mark(table: Table, name: str, options: Options, *, has_commas: bool) -> str:
    """The decimal mark that the training prescribes for cells such as 1,234; empty if the file's other cells decide."""
    if options.decimal or not (table.conventions and options.trained.are_binding):
        return ""
    return options.trained.mark(name, table.separator) or _usual(table, options, has_commas=has_commas)


def _needed_earlier(table: Table, name: str) -> set[str]:
    """The decimal marks that a column needed in earlier parts of its table."""
    return table.conventions.marks.get(name, set()) if table.conventions else set()


def _assumed(table: Table, options: Options, *, has_commas: bool) -> str:
    """The decimal mark of a column whose own cells don't show it; empty if nothing does."""
    return options.decimal or decimal_mark(table) or _usual(table, options, has_commas=has_commas)


def _usual(table: Table, options: Options, *, has_commas: bool) -> str:
    """The decimal mark if no cell of the table shows one."""
    if not has_commas and table.separator != ";":
        return "."
    if options.trained.decimal:
        return options.trained.decimal
    if has_commas and table.separator == ",":  # such a file doesn't use commas for decimals
        return "."
    return ""


def _normal(values: Any) -> Any:
    if not pc.all(pc.string_is_ascii(values)).as_py():
        values = pc.replace_substring_regex(pc.utf8_normalize(values, "NFKC"), r"^\s*[−–](\d)", r"-\1")
    return pc.utf8_trim(values, " \t\r\n\0\ufeff\u200b")


def _without_currency(values: Any) -> tuple[Any, str]:
    """Numbers without their currency, and the currency. Nothing is removed if it differs from row to row."""
    values = pc.replace_substring_regex(values, r"^\((.*)\)$", r"-\1")  # as accountants write negative numbers
    signs = pc.struct_field(pc.extract_regex(values, f"(?P<sign>{_CURRENCY})"), "sign").drop_null()
    different = pc.utf8_lower(pc.utf8_trim_whitespace(signs)).unique().to_pylist()
    if len(different) != 1:
        return values, ""
    return pc.replace_substring_regex(values, f"^(-?){_CURRENCY}|{_CURRENCY}$", r"\1"), different[0]


@dataclass(frozen=True)
class _Measured:
    """The different texts of a column without their units, in lower case, and the factor from each to `unit`."""

    numbers: Any
    unit: str = ""
    factors: np.ndarray | float = 1.0
    divisors: np.ndarray | int = 1  # 100 for a percentage
    other_units: Mapping[str, int] = field(default_factory=dict)  # as in Numbers


def _without_units(
    written: Any, codes: np.ndarray, options: Options, trained: TrainedUnit | None, *, is_stated: bool
) -> _Measured:
    """Remove the units. A number in a unit that doesn't convert to the column's is removed too.

    Without a `trained` unit, the column has its most frequent one, if most numbers have a unit. A number without one is
    then removed, except 0, unless the parameter `numbers` names the column.
    """
    lower = pc.utf8_lower(written)
    bare, suffixes, positions = _split(written)
    if trained is None and len(suffixes) > _MAX_SUFFIXES:
        return _Measured(lower)
    spellings = suffixes.to_pylist()
    is_unit = np.array(list(map(units.is_unit, spellings)))
    is_plain = flags(pc.equal(suffixes, ""))[positions] & flags(bare.is_valid())
    rows_by_unit = np.bincount(positions[codes], minlength=len(spellings)) * is_unit
    if not rows_by_unit.any():
        return _Measured(lower)
    if trained is None:
        if rows_by_unit.sum() <= is_plain[codes].sum():
            return _Measured(lower)
        trained = TrainedUnit(spellings[rows_by_unit.argmax()])
        is_plain &= flags(pc.equal(bare.fill_null(""), "0")) | (is_stated and trained.text != "%")

    factors = np.full(len(spellings), np.nan)
    if trained.text:
        for at in np.flatnonzero(is_unit):
            factors[at] = _factor(trained.spelled(spellings[at]), trained.text, options)
    converts = ~np.isnan(factors)[positions]
    foreign = np.flatnonzero((is_unit[positions] & ~converts)[codes])
    different, firsts = np.unique(positions[codes[foreign]], return_index=True)
    other_units = {spellings[at]: int(row) for at, row in zip(different, foreign[firsts], strict=True)}
    kept = pc.if_else(converts | is_plain, bare, pc.if_else(bare.is_valid(), "", lower))
    divisors = np.where(converts, _divisor(trained.text), 1)
    return _Measured(kept, trained.text, np.where(converts, factors[positions], 1), divisors, other_units)


def _split(written: Any) -> tuple[Any, Any, np.ndarray]:
    """The number that starts each text, or null; the different rests; and the position of each text's rest."""
    parts = pc.extract_regex(written, _NUMBER_AND_REST)
    bare = pc.utf8_lower(pc.utf8_rtrim(pc.struct_field(parts, "number"), " "))
    return bare, *distinct(pa.chunked_array([pc.struct_field(parts, "rest").fill_null("")]))


def _factor(given: str, wanted: str, options: Options) -> float:
    """The factor between two units, without the division of percentages by 100. NaN if it isn't known."""
    if factor := units.factor(given, wanted):
        return factor
    return 1.0 if options.same_units and not units.differ(given, wanted) else np.nan


def _divisor(unit: str) -> int:
    return 100 if unit == "%" else 1


def _fits(values: Any) -> tuple[np.ndarray, np.ndarray]:
    """Which texts are numbers with a decimal point, and which with a decimal comma."""
    point, comma = (flags(pc.match_substring_regex(values, pattern)) for pattern in _BY_MARK.values())
    return point, comma


def _needed(point: np.ndarray, comma: np.ndarray) -> set[str]:
    """The decimal marks that some texts need."""
    return {mark for mark, needs in ((".", point & ~comma), (",", comma & ~point)) if needs.any()}


def _only(marks: set[str]) -> str:
    """The only mark; empty if there is none, or both."""
    return next(iter(marks)) if len(marks) == 1 else ""


def _parsed(values: Any, fits: np.ndarray, mark: str) -> np.ndarray:
    digits = pc.replace_substring_regex(values.filter(fits), rf"[^-+\de{mark}]", "")
    found = np.full(len(values), np.nan)
    found[fits] = pc.replace_substring(digits, mark, ".").cast(pa.float64()).to_numpy()
    return found

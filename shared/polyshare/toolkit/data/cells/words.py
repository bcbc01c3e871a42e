"""Interprets cells that are words: missing values, truth values, and categories in their different spellings."""

from __future__ import annotations

import re
import unicodedata
from collections import Counter
from collections.abc import Iterable, Sequence

import numpy as np

from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.table import Cells, Table, distinct

_ERRORS = ("#N/A", "#NA", "#N/A N/A", "#NV", "#DIV/0!", "#VALUE!", "#WERT!", "#REF!", "#NAME?", "#NUM!", "#NULL!")
_MISSING = frozenset(("", "?", "NA", "N/A", "n/a", "NaN", "nan", "NaT", "null", "NULL", "<NA>", "\\N", *_ERRORS))
# Among texts, these can be categories: "none" beside "some", "-" beside "+".
_NOT_A_VALUE = (
    "-", "--", "---", "–", "—", ".", "..", "...", ":", "*", "??", "none", "nil", "missing", "unknown", "undefined",
    "n.a.", "n.a", "n.d.", "k.a.", "-nan", "(null)", "(blank)", "not available", "no data",
)  # fmt: skip
_MISSING_NUMBER = re.compile(r"[-+]?((\d+\.?\d*|\.\d+)(e[-+]?\d+)?|inf)", re.IGNORECASE)
_TRUTH_WORDS = (("false", "true"), ("no", "yes"), ("off", "on"))
_TRUTH_SIGNS = (("f", "t"), ("n", "y"), ("0", "1"), ("0.0", "1.0"))  # among other categories, they mean other things
TRUTHS = {word: value for pair in (*_TRUTH_WORDS, *_TRUTH_SIGNS) for value, word in enumerate(pair)}  # in lower case
_LARGEST_FLOAT32, _JSON_ERROR = 3.4e38, 1e-9
NO_VALUE = frozenset(word.lower() for word in (*_MISSING, *_NOT_A_VALUE))  # among numbers and dates, in any case


def missing_texts(options: Options) -> frozenset[str]:
    """The words that mean a missing value in a column of texts.

    If the parameter `missing` has a word, its items replace the usual words. If it has only numbers, they add to the
    usual words. An item with a colon doesn't count here, because COLUMN:VALUE is meant for one column:
    `Options.for_column` adds its VALUE for that column only.
    """
    stated = options.missing or ()
    keeps_usual = all(_MISSING_NUMBER.fullmatch(word) for word in stated if ":" not in word)
    return frozenset((*_MISSING, *stated)) if keeps_usual else frozenset(("", *stated))


def missing_values(options: Options) -> frozenset[str]:
    """The words for a missing value among numbers and dates, in lower case."""
    return NO_VALUE | {word.lower() for word in options.missing or ()}


def missing_numbers(options: Options) -> list[float]:
    """The codes for a missing value, such as -999."""
    return [float(word) for word in options.missing or () if _MISSING_NUMBER.fullmatch(word)]


def are_codes(values: np.ndarray, codes: Sequence[float]) -> np.ndarray:
    """For each number, whether it is one of the `codes`, even after rounding to float32 and then to JSON's digits."""
    found = np.isin(values, codes)
    for code in codes:
        if abs(code) < _LARGEST_FLOAT32 and (narrowed := float(np.float32(code))) != code:
            found |= np.abs(values - narrowed) <= _JSON_ERROR * abs(narrowed)
    return found


def spelled_code(code: float) -> str:
    """The text of a code as the user wrote it: 99.9, even if float32 has turned it into 99.9000015."""
    if code % 1 and float(narrowed := np.float32(code)) == code:
        return str(narrowed)
    return repr(code) if abs(code) >= 1e12 else f"{code:.12g}"


def read(cells: Cells) -> tuple[list[str], np.ndarray]:
    """The texts of a column without spaces around them, and for each row the position of its text."""
    values, codes = distinct(cells)
    return list(map(trimmed, values.to_pylist())), codes


def trimmed(text: str) -> str:
    return text.strip().strip("\0\ufeff\u200b")


def count(tables: Iterable[Table], name: str, options: Options) -> Counter[str]:
    """How often each text occurs in a column, without missing values."""
    found: Counter[str] = Counter()
    missing = missing_texts(options.for_column(name))
    for table in tables:
        values, codes = read(table.columns[name])
        for text, times in zip(values, np.bincount(codes).tolist(), strict=True):
            if text not in missing:
                found[text] += times
    return found


def spellings(counts: Counter[str]) -> list[list[str]]:
    """Texts in groups that mean the same, each with its most frequent spelling first."""
    groups: dict[str, list[str]] = {}
    has_only_truths = all(text.lower() in TRUTHS for text in counts) and not all(len(text) == 1 for text in counts)
    for text in sorted(counts, key=lambda text: (-counts[text], text)):
        folded = fold(text)
        is_symbol = len(folded) < 3 and folded.isalpha() and folded not in ("no", "ja", "ok")  # a and A, Co and CO
        meaning = unicodedata.normalize("NFC", text) if is_symbol else folded
        groups.setdefault(str(TRUTHS[text.lower()]) if has_only_truths else meaning, []).append(text)
    return list(groups.values())


def positions(values: Sequence[str], known: Sequence[str]) -> np.ndarray:
    """The position in `known` of each value, or of another spelling of it; -1 if there is none."""
    exact = {text: at for at, text in enumerate(known)}
    folded: dict[str, int] = {}
    for text, at in exact.items():
        folded[fold(text)] = -1 if fold(text) in folded else at
    folded = truth_positions(known) | folded
    return np.array([exact[text] if text in exact else folded.get(fold(text), -1) for text in values], np.int32)


def truth_positions(known: Sequence[str]) -> dict[str, int]:
    """For each word of TRUTHS, the position in `known` of the category with that meaning, such as yes for true.

    The result is empty if the categories are no truth values. Among N, S, E and W, the N doesn't mean no.
    """
    lower = [text.lower() for text in known]
    has_pair = any(set(pair) <= set(lower) for pair in _TRUTH_WORDS)
    if not (has_pair or TRUTHS.keys() >= set(lower)):
        return {}
    values = [TRUTHS.get(text) for text in lower]
    return {word: values.index(value) for word, value in TRUTHS.items() if values.count(value) == 1}


def truths(texts: Sequence[str], *, is_flag: bool) -> np.ndarray:
    """1 for true, 0 for false, and -1 for other texts. In a column of 0 and 1, words such as yes and off count too."""
    known = TRUTHS if is_flag else {"false": 0, "true": 1}
    return np.array([known.get(fold(text), -1) for text in texts], np.int32)


def are_flags(values: np.ndarray) -> bool:
    """Whether all these numbers are 0, 1 or NaN."""
    return bool(np.all((values == 0) | (values == 1) | np.isnan(values)))


def fold(text: str) -> str:
    """A normal form that is the same for all spellings of a text."""
    folded = " ".join(unicodedata.normalize("NFKC", text).casefold().split())
    return folded[:-2] if folded.endswith(".0") and re.fullmatch(r"-?\d+\.0", folded) else folded

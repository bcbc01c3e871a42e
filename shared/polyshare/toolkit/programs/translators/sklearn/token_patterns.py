"""Rewrites Python's regular expressions for tokens as RE2, which ONNX Runtime has.

RE2 knows \\w, \\d, \\s and \\b for ASCII only, so classes are written as ranges of characters, as Python defines them.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from functools import cache
from re import _constants as codes  # type: ignore[attr-defined]  # Python has no public parser of patterns
from re import _parser as parser  # type: ignore[attr-defined]
from typing import Any

import numpy as np

from polyshare.toolkit.programs.translators.common.harness import Unsupported

_CLASSES = {"CATEGORY_WORD": r"\w", "CATEGORY_DIGIT": r"\d", "CATEGORY_SPACE": r"\s"}
_SIZE = 0x110000  # of Unicode
_FEW = 3  # characters
_SURROGATES = slice(0xD800, 0xE000)


@dataclass(frozen=True)
class Tokens:
    """A token pattern in RE2. The tokens are the matches of `pattern`. If `whole` is set, each must also match it.

    `ignored` has the few characters that the user's pattern allows within a word, but at which this form splits words.
    The caller reports this difference from Python as a limit of the converted model.
    """

    pattern: str
    whole: str = ""
    ignored: str = ""


def tokens(pattern: str) -> Tokens:
    """The RE2 form of a token pattern. Raises Unsupported."""
    tree = parser.parse(pattern)
    if tree.state.flags & (re.IGNORECASE | re.ASCII | re.MULTILINE):
        raise _unsupported(pattern, "has flags")
    if tree.state.groups > 1:
        raise _unsupported(pattern, "has a group (…) instead of (?:…)")
    nodes = list(tree)
    boundary = (codes.AT, codes.AT_BOUNDARY)
    if boundary not in nodes:
        return Tokens(_sequence(pattern, nodes))
    inner = nodes[1:-1]
    if nodes[0] != boundary or nodes[-1] != boundary or boundary in inner:
        raise _unsupported(pattern, r"has \b elsewhere than at its start and end")
    return _between_boundaries(pattern, inner)


def ranges(pattern: str) -> str:
    """A class of characters, such as \\s, as RE2."""
    return _ranges(_mask_of(pattern))


def members(pattern: str) -> list[str]:
    """The characters of a class."""
    return [chr(code) for code in np.flatnonzero(_mask_of(pattern))]


def _between_boundaries(pattern: str, inner: list[Any]) -> Tokens:
    """The RE2 form of a pattern that has these nodes between two word boundaries. Raises Unsupported."""
    word = _mask_of(r"\w")
    used = [_mask(one) for one in _characters(inner)]
    last, repeated = inner[-1]
    ends_unbounded = last is codes.MAX_REPEAT and repeated[1] is codes.MAXREPEAT
    if ends_unbounded and all((one == word).all() for one in used):
        return Tokens(_sequence(pattern, inner))  # takes whole words anyway
    is_one_or_more = len(inner) == 1 and last is codes.MAX_REPEAT and repeated[:2] == (1, codes.MAXREPEAT)
    if is_one_or_more and (used[0] >= word).all():
        return Tokens(f"{_ranges(word)}(?:{_ranges(used[0])}*{_ranges(word)})?")
    others = np.flatnonzero(np.logical_or.reduce(used) & ~word)
    if len(others) <= _FEW:  # such as ÷ in à-ÿ
        return Tokens(f"{_ranges(word)}+", _sequence(pattern, inner), "".join(map(chr, others)))
    raise _unsupported(pattern, r"has \b next to other characters than those of words")


def _sequence(pattern: str, nodes: Any) -> str:
    return "".join(_node(pattern, *node) for node in nodes)


def _node(pattern: str, kind: Any, value: Any) -> str:
    if kind in (codes.LITERAL, codes.NOT_LITERAL, codes.IN, codes.ANY):
        return _ranges(_mask((kind, value)))
    if kind is codes.MAX_REPEAT:
        low, high, inner = value
        return f"(?:{_sequence(pattern, inner)}){{{low},{'' if high is codes.MAXREPEAT else high}}}"
    if kind is codes.SUBPATTERN:
        return f"(?:{_sequence(pattern, value[-1])})"
    if kind is codes.BRANCH:
        return f"(?:{'|'.join(_sequence(pattern, one) for one in value[1])})"
    raise _unsupported(pattern, f"has {str(kind).lower().replace('_', ' ')}")


def _characters(nodes: Any) -> list[Any]:
    """The nodes of a pattern that match one character."""
    found: list[Any] = []
    for kind, value in nodes:
        if kind in (codes.LITERAL, codes.NOT_LITERAL, codes.IN, codes.ANY):
            found.append((kind, value))
        elif kind is codes.BRANCH:
            found += [one for branch in value[1] for one in _characters(branch)]
        elif kind in (codes.MAX_REPEAT, codes.SUBPATTERN):
            found += _characters(value[-1])
    return found


def _mask(node: Any) -> np.ndarray:
    """The characters that a node matches, by code point."""
    kind, value = node
    found = np.zeros(_SIZE, dtype=bool)
    if kind is codes.ANY:
        found[ord("\n")] = True
        return ~found
    if kind in (codes.LITERAL, codes.NOT_LITERAL):
        found[value] = True
        return found if kind is codes.LITERAL else ~found
    negated = False
    for inner, one in value:
        if inner is codes.NEGATE:
            negated = True
        elif inner is codes.LITERAL:
            found[one] = True
        elif inner is codes.RANGE:
            found[one[0] : one[1] + 1] = True
        else:
            name = str(one)
            mask = _mask_of(_CLASSES[name.replace("_NOT_", "_")])
            if "_NOT_" in name:
                mask = ~mask
            found |= mask
    return ~found if negated else found


@cache
def _mask_of(pattern: str) -> np.ndarray:
    every = "".join(chr(code) if not 0xD800 <= code < 0xE000 else "\0" for code in range(_SIZE))
    found = np.zeros(_SIZE, dtype=bool)
    for match in re.finditer(f"{pattern}+", every):
        found[match.start() : match.end()] = True
    return found


def _ranges(mask: np.ndarray) -> str:
    mask = mask.copy()
    mask[_SURROGATES] = False
    edges = np.flatnonzero(np.diff(np.concatenate([[False], mask, [False]])))
    return "[" + "".join(rf"\x{{{a:x}}}-\x{{{b - 1:x}}}" for a, b in edges.reshape(-1, 2)) + "]"


def _unsupported(pattern: str, why: str) -> Unsupported:
    return Unsupported(
        f"ONNX Runtime can't split text by the token_pattern {pattern!r}, which {why}: use one like "
        r"r'(?u)\b\w\w+\b'"
    )

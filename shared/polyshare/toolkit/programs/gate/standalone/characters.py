"""Finds the characters that Unicode's normal form NFKC changes, and builds patterns that match them.

polyshare's parser normalises texts, but no ONNX operator can. So standalone.onnx must look such characters up, or
refuse their rows.
"""

from __future__ import annotations

import functools
import unicodedata

import numpy as np

from polyshare.toolkit.data.cells import words
from polyshare.toolkit.programs.gate.standalone.graph import literal, one_of

_FIRST, _END = 0x80, 0x30000  # later characters have no other form
_BLOCK = 128  # characters that are tested at once
# Accents, Korean vowels and Japanese voicing marks, which can merge with the character before them.
_MERGING = r"[\x{300}-\x{36f}\x{1160}-\x{11ff}\x{3099}\x{309a}]"


@functools.cache
def changing() -> list[str]:
    """The characters outside ASCII that have another letter case or normal form."""
    every = np.arange(_FIRST, _END, dtype="<u4").tobytes().decode("utf-32-le", "surrogatepass")
    blocks = (every[start : start + _BLOCK] for start in range(0, len(every), _BLOCK))
    return [character for block in blocks if _changes(block) for character in block if _changes(character)]


def unmerged(known: str) -> str:
    """The pattern of two characters that the normal form would merge or swap, and so could make a `known` text."""
    alphabet = sorted({*known, *unicodedata.normalize("NFD", known)})
    pairs = [f"[^ ]{_MERGING}"]
    for mark in (character for character in alphabet if unicodedata.category(character).startswith("M")):
        if firsts := [first for first in alphabet if not unicodedata.is_normalized("NFC", first + mark)]:
            pairs.append(f"[{literal(''.join(firsts))}]{literal(mark)}")
    return one_of(pairs)


def changed_by_folding(known: str) -> str:
    """The pattern of the characters that are another spelling of a part of a `known` text, beyond their letter case."""
    folded = words.fold(known)
    parts = {character: words.fold(character) for character in changing() if character not in "ßẞ"}
    others = [character for character, part in parts.items() if part and part in folded and part != character.lower()]
    return one_of([unmerged(folded), *map(literal, others)])


def _changes(text: str) -> bool:
    return unicodedata.normalize("NFKC", text).casefold() != text or text.lower() != text

"""Converts CountVectorizer and TfidfVectorizer.

skl2onnx 1.20.0 splits text at letters outside ASCII, computes sublinear frequencies wrongly, and lacks accents, stop
words before n-grams, and n-grams within words.
"""

from __future__ import annotations

import sys
import unicodedata
from collections.abc import Iterator
from dataclasses import replace
from functools import cache
from typing import Any

import numpy as np
from onnx import helper

from polyshare.toolkit.programs import sklearn_internals
from polyshare.toolkit.programs.onnx_files import strings
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import token_patterns
from polyshare.toolkit.programs.translators.sklearn.builder import Block, Builder

_END, _STOP = -1, -2  # codes of padding and of stop words, which no n-gram has
_LETTER, _SKIPPED = 1, 2  # kinds of characters beside a sigma


def vectorised(build: Builder, step: Any, block: Block) -> Block:
    """The counts or weights of a text's n-grams."""
    if not hasattr(step, "vocabulary_"):
        raise Unsupported(
            f"a {type(step).__name__} has no vocabulary to look up: use TfidfVectorizer or CountVectorizer"
        )
    for name in ("analyzer", "tokenizer", "preprocessor"):
        if callable(getattr(step, name)):
            raise Unsupported(
                f"the {type(step).__name__} calls a Python function ({name}), which ONNX can't: use its parameters "
                "(token_pattern, strip_accents, stop_words), or change the texts before the model"
            )
    text = _normalised(build, step, build.shaped(block.name, -1))
    grams = sorted(step.vocabulary_, key=step.vocabulary_.get)
    if step.analyzer == "word":
        split = [one.split(" ") if step.ngram_range[1] > 1 else [one] for one in grams]
    else:
        split = [list(one) for one in grams]
    numbers = {part: number for number, part in enumerate(sorted({part for one in split for part in one}), 1)}
    codes = {"word": _words, "char": _characters, "char_wb": _characters_of_words}[step.analyzer](
        build, step, text, numbers
    )
    counts = _counted(build, codes, [[numbers[part] for part in one] for one in split])
    if step.binary:
        counts = build.cast(build.cast(counts, "bool"), build.dtype)
    found = Block(counts, len(grams), build.dtype)
    tfidf = sklearn_internals.tfidf_of(step)
    return found if tfidf is None else weighted(build, tfidf, found)


def weighted(build: Builder, step: Any, block: Block) -> Block:
    """The counts weighted by a TfidfTransformer."""
    name, zero = block.name, build.number(0)
    if step.sublinear_tf:
        none = build.node("Equal", name, zero)
        logarithm = build.node("Log", build.node("Where", none, build.number(1), name))
        name = build.node("Where", none, zero, build.node("Add", logarithm, build.number(1)))
    if step.use_idf:
        name = build.node("Mul", name, build.number(step.idf_))
    return scaled(build, step, Block(name, block.width, block.kind))


def scaled(build: Builder, step: Any, block: Block) -> Block:
    """The rows scaled to length 1 by the norm of a TfidfTransformer or Normalizer; empty rows stay empty."""
    if step.norm not in ("l1", "l2"):
        if step.norm:
            raise Unsupported(f"the norm {step.norm!r} is not supported: use 'l1' or 'l2'")
        return block
    name, second = block.name, build.constant(np.array([1]))
    size = build.node("Mul", name, name) if step.norm == "l2" else build.node("Abs", name)
    size = build.node("ReduceSum", size, second, keepdims=1)
    size = build.node("Sqrt", size) if step.norm == "l2" else size
    none = build.node("Equal", size, build.number(0))
    return replace(block, name=build.node("Div", name, build.node("Where", none, build.number(1), size)))


def _normalised(build: Builder, step: Any, text: str) -> str:
    """The texts [rows] after scikit-learn's preprocessor: lower case, without accents.

    ONNX's StringNormalizer does neither for all languages: the preprocessor's answer to each character is looked up.
    """
    if build.opset < 20:
        raise Unsupported("text needs opset 20 or newer")
    if not step.lowercase and step.strip_accents is None:
        return text
    changed = _changed(step.lowercase, step.strip_accents)
    characters = strings.split(build, text, separators=[""])
    lowered = strings.replaced(build, characters, changed)
    if step.lowercase and any(letter in gram for gram in step.vocabulary_ for letter in "σς"):
        lowered = build.node("Where", _is_final_sigma(build, characters), build.constant(np.array("ς")), lowered)
    return strings.joined(build, lowered)


def _is_final_sigma(build: Builder, characters: str) -> str:
    """Whether each character is a Σ that Python lowers to ς: it follows a letter, and no letter follows it.

    Python skips accents and apostrophes when it looks for those letters.
    """
    kinds = strings.codes(build, characters, _kinds_of_characters())
    second, zero = build.constant(np.array(1)), build.constant(np.array(0))
    is_counted = build.cast(build.node("Not", build.node("Equal", kinds, build.constant(np.array(_SKIPPED)))), "int64")
    places = build.node("CumSum", is_counted, second)  # from 1
    room = build.node("Mul", strings.padded(build, strings.padded(build, kinds, zero), zero), zero)
    is_letter = build.cast(build.node("Equal", kinds, build.constant(np.array(_LETTER))), "int64")
    letters = build.node("ScatterElements", room, places, is_letter, axis=1, reduction="add")
    before, after = (
        build.node("GatherElements", letters, build.node("Add", places, build.constant(np.array(step))), axis=1)
        for step in (-1, 1)
    )
    is_sigma = build.cast(strings.codes(build, characters, {"Σ": 1}), "bool")
    return build.node("And", is_sigma, build.node("Greater", before, after))


@cache
def _kinds_of_characters() -> dict[str, int]:
    """The characters that `str.lower` counts as a letter before a Σ (_LETTER), and those that it skips (_SKIPPED)."""
    counted = [character for character in _all_characters() if f"A{character}Σ".lower().endswith("ς")]
    return {character: _LETTER if f"{character}Σ".lower().endswith("ς") else _SKIPPED for character in counted}


def _all_characters() -> Iterator[str]:
    every = map(chr, range(sys.maxunicode + 1))
    return (character for character in every if unicodedata.category(character) not in ("Cn", "Cs", "Co"))


@cache
def _changed(lowercase: bool, strip_accents: str | None) -> dict[str, str]:
    from sklearn.feature_extraction.text import CountVectorizer

    preprocess = CountVectorizer(lowercase=lowercase, strip_accents=strip_accents).build_preprocessor()
    return {one: new for one in _all_characters() if (new := preprocess(one)) != one}


def _words(build: Builder, step: Any, text: str, numbers: dict[str, int]) -> str:
    """The codes of the words [rows, words], without stop words."""
    how = token_patterns.tokens(step.token_pattern)
    if how.ignored:
        build.limits.append(
            f"The token_pattern {step.token_pattern!r} splits words at {how.ignored!r} in the translation."
        )
    words = strings.split(build, text, tokenexp=how.pattern)
    ignored = sorted(set(step.get_stop_words() or ()))
    codes = strings.codes(build, words, {**numbers, **dict.fromkeys(ignored, _STOP), "": _END})
    if step.ngram_range[1] == 1:
        return codes  # words that are not in the vocabulary don't matter
    dropped = [build.node("Equal", codes, build.constant(np.array(_STOP)))] if ignored else []
    if how.whole:
        dropped.append(build.node("Not", build.node("RegexFullMatch", words, pattern=how.whole)))
    for one in dropped[1:]:
        dropped[0] = build.node("Or", dropped[0], one)
    return _without(build, codes, dropped[0]) if dropped else codes


def _characters(build: Builder, _: Any, text: str, numbers: dict[str, int]) -> str:
    """The codes of the characters [rows, length]. Two or more spaces of any kind count as one."""
    characters = strings.split(build, text, separators=[""])
    codes = strings.codes(build, characters, numbers)
    space = strings.codes(build, characters, dict.fromkeys(token_patterns.members(r"\s"), 1))
    numbered = {
        name: build.constant(np.array([value])) for name, value in {"0": 0, "1": 1, "-1": -1, "end": 1 << 40}.items()
    }
    border = build.node("Mul", build.node("Slice", space, numbered["0"], numbered["1"], numbered["1"]), numbered["0"])
    before = build.node(
        "Concat", border, build.node("Slice", space, numbered["0"], numbered["-1"], numbered["1"]), axis=1
    )
    after = build.node(
        "Concat", build.node("Slice", space, numbered["1"], numbered["end"], numbered["1"]), border, axis=1
    )
    space, before, after = (build.cast(one, "bool") for one in (space, before, after))
    several = build.node("And", space, build.node("Or", before, after))
    codes = build.node("Where", several, build.constant(np.array(numbers.get(" ", 0))), codes)
    return _without(build, codes, build.node("And", space, before))


def _characters_of_words(build: Builder, _: Any, text: str, numbers: dict[str, int]) -> str:
    """The codes of the characters of each word [rows, words × length], with a space before and after the word."""
    words = strings.split(build, text, tokenexp=f"{token_patterns.ranges(chr(92) + 'S')}+")
    space, empty = build.constant(np.array(" ")), build.cast(strings.codes(build, words, {"": 1}), "bool")
    wide = build.node("StringConcat", build.node("StringConcat", space, words), space)
    characters = strings.split(build, build.node("Where", empty, words, wide), separators=[""])
    return build.node("Flatten", strings.codes(build, characters, {**numbers, "": _END}), axis=1)


def _without(build: Builder, codes: str, dropped: str) -> str:
    """The codes [rows, length] without the `dropped` ones. The others move to the front, and padding follows."""
    left = build.node("Where", dropped, build.constant(np.array(_END)), codes)
    length = build.node("Shape", codes, start=1)
    position = build.node(
        "CumSum",
        build.node("Add", build.node("Mul", codes, build.constant(np.array(0))), build.constant(np.array(1))),
        build.constant(np.array(1)),
    )
    late = build.node("Add", position, length)
    order = f"{codes}/order"
    build.nodes.append(
        helper.make_node(
            "TopK", [build.node("Where", dropped, late, position), length], [f"{codes}/keys", order], largest=0
        )
    )
    return build.node("GatherElements", left, order, axis=1)


def _counted(build: Builder, codes: str, grams: list[list[int]]) -> str:
    """How often each n-gram occurs [rows, n-grams]."""
    longest = max(len(one) for one in grams)
    by_length = [[number for number, one in enumerate(grams) if len(one) == size] for size in range(1, longest + 1)]
    pool = [[code for number in chosen for code in grams[number]] for chosen in by_length]
    counts = build.node(
        "TfIdfVectorizer", codes, mode="TF", max_skip_count=0, min_gram_length=min(len(one) for one in grams),
        max_gram_length=longest, ngram_counts=np.cumsum([0, *map(len, pool[:-1])]).tolist(),
        ngram_indexes=[number for chosen in by_length for number in chosen],
        pool_int64s=[code for part in pool for code in part],
    )  # fmt: skip
    return build.cast(counts, build.dtype)

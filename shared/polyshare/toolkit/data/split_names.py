"""Decides which names of folders and files stand for a split.

A split's word counts if it is the whole name, as in test/a.csv, or the whole difference from the name of the training
data, as in cars_test.csv beside cars_train.csv or cars.csv. So dev-01 and blood_test.csv are ordinary names.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from polyshare.toolkit.data.files.sources import Source

Names = tuple[str, ...]  # the folders of a file, and its own name without the suffix of its format

BY_WORD = {
    word: split
    for split, words in (
        ("train", "train training trainset traindata"),
        ("validation", "validation valid val dev"),
        ("test", "test testing testset testdata eval holdout"),
    )
    for word in words.split()
}
_WORD = re.compile("|".join(sorted(BY_WORD, key=len, reverse=True)))  # also within another word: datatest
_SHARD = re.compile(r"-\d{5}-of-\d{5}.*")  # follows the split's name in a dataset of Hugging Face
_SUFFIXES = (".train", ".test")
_DEVICE = "dev"  # beside a number, it usually abbreviates "device"


class _Mention(NamedTuple):
    """A split's word in a name, and the letters and digits around it."""

    word: str
    before: str
    after: str

    @property
    def letters(self) -> tuple[str, str]:
        return re.sub(r"\d", "", self.before), re.sub(r"\d", "", self.after)


def of_files(sources: Iterable[Source]) -> dict[Source, str | None]:
    """The split of each file; None if its path names none."""
    paths = {source: names_of(source) for source in sources}
    splits = of_paths(paths.values())
    return {source: splits[path] for source, path in paths.items()}


def of_paths(paths: Iterable[Names]) -> dict[Names, str | None]:
    """The split of each path, or None.

    The first name in the path that is only a split's word decides. Otherwise the last name decides that differs from a
    name of the training data only by such a word.
    """
    different = set(paths)
    places = {path[:depth] for path in different for depth in range(1, len(path) + 1)}
    paired = _with_counterparts(places)
    found = {}
    for path in different:
        whole = filter(None, map(whole_name, path))
        partial = filter(None, (paired.get(path[:depth]) for depth in range(len(path), 0, -1)))
        found[path] = next(whole, None) or next(partial, None)
    return found


def names_of(source: Source) -> Names:
    if source.suffix in _SUFFIXES:
        return (*source.folders, source.stem, source.suffix)
    return (*source.folders, source.stem)


def whole_name(name: str) -> str | None:
    """The split that this name stands for by itself."""
    return BY_WORD.get(_bare(_SHARD.sub("", name)))


def mentioned(names: Sequence[str]) -> str | None:
    """The split of the first name that is exactly one, else of the last name that has one among its words."""
    for name in names:
        if name.lower() in BY_WORD:
            return BY_WORD[name.lower()]
    for name in reversed(names):
        words = re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", name)
        found = [BY_WORD[word.lower()] for word in words if word.lower() in BY_WORD]
        if found:
            return "train" if "train" in found else found[-1]
    return None


def _with_counterparts(places: set[Names]) -> dict[Names, str]:
    """The splits of the folders and files that differ from the training data only by a split's word."""
    mentions = [(place, mention) for place in places for mention in _mentions(place[-1])]
    of_training = [mention for _, mention in mentions if BY_WORD[mention.word] == "train"]
    letters = {mention.letters for mention in of_training}  # numbers can differ: train_2023 and test_2024
    exact = {(mention.before, mention.after) for mention in of_training}
    plain = {(*place[:-1], _bare(place[-1])) for place in places} if mentions else set()
    found = {}
    held_out_letters = set()
    for place, mention in mentions:
        if mention.word == _DEVICE:
            is_beside_training = (mention.before, mention.after) in exact
        else:
            is_beside_training = mention.letters in letters
        is_beside_plain = any(mention.letters) and (*place[:-1], mention.before + mention.after) in plain
        if BY_WORD[mention.word] != "train" and (is_beside_training or is_beside_plain):
            found[place] = BY_WORD[mention.word]
            held_out_letters.add(mention.letters)
    for place, mention in mentions:
        if BY_WORD[mention.word] == "train" and mention.letters in held_out_letters:
            found[place] = "train"
    return found


def _mentions(name: str) -> Iterator[_Mention]:
    for word in _WORD.finditer(name.lower()):
        yield _Mention(word[0], _bare(word.string[: word.start()]), _bare(word.string[word.end() :]))


def _bare(name: str) -> str:
    return re.sub(r"[\W_]", "", name.lower())

"""Decides from the names of a dataset's files which of them have data, and to which split each belongs.

A *channel* is one input of a training, such as `--input test=NEW`. The files of the channel test lie in the folder
test/.
"""

from __future__ import annotations

import fnmatch
import re
from collections.abc import Mapping, Sequence

from polyshare.toolkit.data import split_names
from polyshare.toolkit.data.earlier import splits as earlier_splits
from polyshare.toolkit.data.files import leftovers
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, listed

REVISION = 3  # the version of these rules; a training records it, so that its files can be chosen alike later
_WHOLE_NAMES_SINCE = 3  # the first revision with the rules of `split_names.of_files`, and without unfinished files
IMAGES = (".jpg", ".jpeg", ".png")
ARRAYS = (".npz", ".npy")
# The suffixes of tables, in groups. The later a group, the more often its files are not data.
TABLES = (
    (".csv",),
    (
        ".tsv", ".tab", ".psv", ".parquet", ".pq", ".jsonl", ".ndjson", ".xlsx", ".xlsm", ".arff", ".data", ".train",
        ".test",
    ),
    (".json", ".txt", ".dat"),
)  # fmt: skip
DOUBTFUL_RANK = len(TABLES) - 1  # the last group
FORMATS = (
    "CSV and other delimited text, Parquet, JSON, JSON Lines, ARFF and xlsx, also in gzip or zip; .npz with X and y"
)
_ABOUT = re.compile(
    r"readme.*|licen[cs]e|.*submission|((data(set)?|columns?|variables?)[\W_]*)?"
    r"(dictionary|dict|descriptions?|codebook|metadata|infos?)"
)

Splits = dict[str, list[Source]]


def rank_table(source: Source) -> int:
    """The position of the file's group in TABLES; `len(TABLES)` for any other file."""
    return next((at for at, group in enumerate(TABLES) if source.suffix in group), len(TABLES))


def is_about_data(source: Source) -> bool:
    """Whether the name is that of a description of the data, such as a README or a licence."""
    return _ABOUT.fullmatch(source.stem) is not None


def chosen(sources: Sequence[Source], options: Options) -> list[Source]:
    """The files that the parameter `files` selects, without unfinished ones.

    Raises Unreadable if a file belongs to a table with a transaction log, such as one of Delta Lake.
    """
    found = [one for one in named(sources, options) if not leftovers.is_unfinished(one.name)]
    if sources and not found:
        raise Unreadable(f"a job has left only unfinished files: {listed(one.name for one in sources)}. Run it again")
    leftovers.check_no_log([one.name for one in found], [one.name for one in sources])
    return found


def named(sources: Sequence[Source], options: Options) -> list[Source]:
    """The files that the parameter `files` selects by path or by name, and all in test/. Without it, all files."""
    found: set[Source] = set()
    for pattern in options.files:
        short = pattern.removeprefix("train/").rstrip("/")  # the names of the channel train's files lack this prefix
        forms = (short, f"*/{short}", f"{short}/*")
        matches = {one for one in sources if any(one.name == f or fnmatch.fnmatchcase(one.name, f) for f in forms)}
        if not matches:
            raise Unreadable(f"files={pattern} matches none of {listed(one.name for one in sources)}")
        found |= matches
    return [one for one in sources if not options.files or one in found or _in_test_channel(one)]


def find_tables(
    sources: Sequence[Source], report: ReadingReport, *, stated: bool = False, revision: int = REVISION
) -> Splits:
    """The files that can have tables or arrays, by split.

    `stated` says that the user has selected the files, so they are used whatever their names.
    """
    found = [one for one in sources if stated or rank_table(one) < len(TABLES) or one.suffix == ".npz"]
    found = [one for one in found if one.name != "dataset.json"] or found
    if revision >= _WHOLE_NAMES_SINCE:
        found = [one for one in found if not leftovers.is_unfinished(one.name)]
    splits = splits_of(found, revision)
    if not stated:
        found = [one for one in found if not is_about_data(one)] or found
        channel = [one for one in found if _in_test_channel(one)]
        others = [one for one in found if not _in_test_channel(one)]
        others = _without_extras(_without_copies(others, splits, report), splits)
        found = others + _without_copies(channel, splits, report)
    return _grouped([(splits[one], one) for one in found])


def samples(sources: Sequence[Source], suffixes: Sequence[str]) -> Splits:
    """The files that are one sample each and lie in the folder of their class, by split."""
    found = [one for one in sources if one.suffix in suffixes and one.folders]
    folders = {one.folders for one in found}
    splits = split_names.of_paths(folders | {path[:-1] for path in folders})
    names_split = {path: splits[path] != splits[path[:-1]] for path in folders}
    parents = {path[:-1] for path in folders if not names_split[path]}
    # A folder named train is a class only beside other classes.
    labelled = [one for one in found if one.folders[:-1] in parents and one.folders != ("test",)]
    return _grouped([(splits[one.folders[:-1]], one) for one in labelled])


def splits_of(sources: Sequence[Source], revision: int = REVISION) -> Mapping[Source, str | None]:
    """The split that the path of each file names, if it names one."""
    if revision < _WHOLE_NAMES_SINCE:
        return earlier_splits.of_revision(sources, revision)
    return split_names.of_files(sources)


def check_training(files: Sequence[Source], options: Options, *, are_samples: bool = False) -> None:
    """Raises Unreadable if the names of the training files suggest that some of them are meant to be held out."""
    if options.files:
        return
    paths = {one.folders[:-1] if are_samples else tuple(one.name.split("/")): one for one in files}
    by_split = {split_names.mentioned(path): one for path, one in paths.items()}
    for split in ("test", "validation"):
        if "train" in by_split and split in by_split:
            raise Unreadable(
                f"the name of {by_split[split].name} doesn't show whether it has {split} data or training data like "
                f"{by_split['train'].name}. Move {split} data to a folder named {split}, or name the files to use "
                "with --param files=PATTERN"
            )


def _in_test_channel(source: Source) -> bool:
    return source.folders[:1] == ("test",)


def _without_copies(sources: list[Source], splits: Mapping[Source, str | None], report: ReadingReport) -> list[Source]:
    """Keep one of the files that differ only in format, such as a.csv and a.parquet: that of the best rank."""
    kept = list(sources)
    originals: dict[tuple[str | None, ...], Source] = {}
    for one in sorted(sources, key=lambda one: (rank_table(one), one.member is not None)):
        place = [folder for folder in one.folders if folder.lower() != one.stem]
        original = originals.setdefault((splits[one], *place, one.stem), one)
        if original is not one:
            report.add(Topic.UNUSED, f"{one.name} is taken for a copy of {original.name} (--param files=…)")
            kept.remove(one)
    return kept


def _without_extras(sources: list[Source], splits: Mapping[Source, str | None]) -> list[Source]:
    """If some files are named train and others test, leave out the files without a split.

    Those files are other tables, or contain all rows together.
    """
    if {"train", "test"} <= {splits[one] for one in sources}:
        return [one for one in sources if splits[one]]
    return sources


def _grouped(files: list[tuple[str | None, Source]]) -> Splits:
    """The files by split. The files of the channel test replace other test files, as `--input test=NEW` intends."""
    found: Splits = {}
    has_test_channel = any(_in_test_channel(one) for _, one in files)
    has_training = any(split in (None, "train") for split, _ in files)
    for split, one in files:
        if not has_training and not _in_test_channel(one):  # there is nothing else to train on
            split = "train"
        is_replaced = split == "test" and has_test_channel and not _in_test_channel(one)
        if not is_replaced:
            found.setdefault(split or "train", []).append(one)
    return found

"""The choice of a model's files, as one pure function. tests/unit/jobs/test_choice.py has its counterexamples.

The model's readers may have no access to its data. So a file needs one of these reasons:

1. Its content is a model or a fitted transformer, or the observer has seen that it is.
2. A model's own format needs it, or the program's description of the model names it.
3. It is named as a companion of a model, and has only settings, scores, a vocabulary, or lists that the model uses.
4. No file is a known model, and this one is the training's only result.
"""

from __future__ import annotations

import enum
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import PurePath

from ..file_kinds import Kind
from .contents import Contents, Form, Group
from .evidence import Evidence, Role, is_distinct, is_named_as_scores, is_named_as_vocabulary, words_in

_RESULT = re.compile(
    r"(?<![a-z])([a-z]*model|weights?|params?|parameters|coef[a-z]*|checkpoint|ckpt|[a-z]*net)[^a-z]*$"
)
_REPORT = re.compile(r"(?<![a-z])(metric|result|report|score|eval|evaluation|summary|history|error)s?(?![a-z])")
_PROSE = re.compile(r"\.(md|rst|py|jinja)$|readme|notes?(?![a-z])")
_THRESHOLD = re.compile(r"((best|decision|optimal|anomaly)_)?(threshold|cutoff)")  # not customers_above_threshold
_VARIANT = re.compile(r"best|final|last|latest|epoch|step|[^a-z]")
_MAY_BE_DATA = "which may be private data: look at it before you share the model"

_MAX_VALUES = 200
_MAX_VECTORS = 8


@dataclass(frozen=True, eq=False)
class File:
    """A file that the program has written, and that is no copy of an input."""

    path: PurePath
    kind: Kind  # as its name suggests
    contents: Contents
    is_observed: bool = False  # the observer has found a model in it
    is_in_model_folder: bool = False  # such as that of a SavedModel
    is_of_transformers: bool = False
    is_of_source: bool = False  # it has the bytes of a file of the source
    is_backdated: bool = False  # as the members of an archive are, which may be an input in an unknown format
    names: frozenset[PurePath] = frozenset()  # the files that it refers to


@dataclass(frozen=True)
class Choice:
    taken: set[PurePath] = field(default_factory=set)
    unrecognised: set[PurePath] = field(default_factory=set)  # those taken that are, or contain, more than a model
    set_aside: set[PurePath] = field(default_factory=set)  # those that look useful, but may contain data
    warnings: list[str] = field(default_factory=list)


class _Extra(enum.IntEnum):
    """The most suspect thing beside a model."""

    NOTHING = 0
    LIST = 1
    TABLE = 2


def choose(files: Sequence[File], evidence: Evidence, *, needs_result: bool) -> Choice:
    """With `needs_result`, the model folder is empty, and so even a file without a model's name can be taken."""
    recognised = [file for file in files if file.contents.models or file.is_observed]
    evidence = _with_facts_of(recognised, evidence)
    fresh = [file for file in files if not file.is_backdated]
    transformers = {file for file in fresh if _is_transformer(file, evidence)}

    models = _cleanest(recognised, evidence)
    doubts = {file: doubt for file in models if (doubt := _doubt_about(file, evidence))}
    models |= {file for file in fresh if file.is_in_model_folder}
    companion_kinds = [Kind.MODEL, Kind.DESCRIPTION]
    if not models:
        models = _own_format([file for file in fresh if file not in transformers], evidence, needs_result)
        doubts = dict.fromkeys(models, "an unknown content")
        companion_kinds.append(Kind.UNKNOWN)
    models |= _named_files(files, models)
    if not models and not transformers:
        return Choice(set_aside=_paths(recognised))

    explained = models | transformers | {file for file in files if file.is_of_transformers}
    named = {file for file in files if _is_named_as_companion(file, companion_kinds)} - explained
    companions = {file for file in named.intersection(fresh) if _is_companion(file, evidence)}
    taken = explained | companions
    warnings = sorted(f"{file.path} has {doubt}, {_MAY_BE_DATA}" for file, doubt in doubts.items())
    return Choice(_paths(taken), _paths([*companions, *doubts]), _paths(named.union(recognised) - taken), warnings[:1])


def _paths(files: Sequence[File] | set[File]) -> set[PurePath]:
    return {file.path for file in files}


def _with_facts_of(models: list[File], evidence: Evidence) -> Evidence:
    sizes = {size for file in models for size in file.contents.sizes}
    progress = {count for file in models for count in file.contents.progress}
    words = {word for file in models for text in file.contents.parameters for word in words_in(text)}
    return replace(evidence, words=words.union(evidence.words), sizes=sizes.union(evidence.sizes), progress=progress)


def _cleanest(models: list[File], evidence: Evidence) -> set[File]:
    """A file with data beside its model, such as a whole experiment, is taken only if no cleaner one exists."""
    ranks = {file: (file.is_backdated and not file.is_observed, _extra(file, evidence)) for file in models}
    best = min(ranks.values(), default=None)
    return {file for file in models if ranks[file] == best}


def _extra(model: File, evidence: Evidence) -> _Extra:
    """Scores of an unexplained length get a warning, but they are too common to rank a file lower."""
    if not model.contents.models:  # only the observer knows its class
        return _Extra.NOTHING
    if model.contents.tables or model.contents.matrices:
        return _Extra.TABLE
    lists = [group for group in _unexplained(model, evidence, Role.MODEL) if group.form is not Form.WORDS]
    are_scores = all(group.form is Form.NUMBERS and is_named_as_scores(group) for group in lists)
    return _Extra.NOTHING if are_scores else _Extra.LIST


def _doubt_about(model: File, evidence: Evidence) -> str:
    if _extra(model, evidence) is _Extra.TABLE:
        return "a table beside its model"
    if model.contents.models and _unexplained(model, evidence, Role.MODEL):
        return "a list beside its model"
    return ""


def _unexplained(file: File, evidence: Evidence, role: Role) -> list[Group]:
    return [group for group in file.contents.groups if not evidence.explains(group, role)]


def _own_format(files: list[File], evidence: Evidence, needs_result: bool) -> set[File]:
    """The checkpoints of a model in the program's own format; none if different files could be that model."""
    kinds = (Kind.MODEL, Kind.UNKNOWN) if needs_result else (Kind.MODEL,)
    files = [file for file in files if file.kind in kinds and not _is_prose(file) and not _is_report(file)]
    large = {file for file in files if not _is_companion(file, evidence)}
    plainly_named = [file for file in files if _RESULT.match(_VARIANT.sub("", file.path.stem.lower()))]
    possible = [file for file in files if not _has_rows(file, evidence)]
    named = [file for file in possible if _RESULT.search(_VARIANT.sub(" ", file.path.stem.lower()))]
    for candidates in (plainly_named, named, large.intersection(possible), possible):
        families = {_VARIANT.sub("", file.path.name.lower()) for file in candidates if file in large}
        if candidates and len(families) <= 1:
            return set(candidates)
    return set()


def _has_rows(file: File, evidence: Evidence) -> bool:
    return bool(file.contents.tables or file.contents.row_widths.intersection(evidence.widths))


def _named_files(files: Sequence[File], models: set[File]) -> set[File]:
    """A signature.json of the program with the files that it names, and the files that the models name."""
    by_path = {file.path: file for file in files}
    descriptions = {file for file in files if file.path.name == "signature.json" and file.names & by_path.keys()}
    described = {by_path[path] for file in descriptions for path in file.names if path in by_path}
    weights = {by_path[path] for file in models | described for path in file.names if path in by_path}
    return descriptions | described | weights


def _is_transformer(file: File, evidence: Evidence) -> bool:
    return bool(file.contents.transformers) and _is_small(file) and not _unexplained(file, evidence, Role.SETTINGS)


def _is_named_as_companion(file: File, kinds: list[Kind]) -> bool:
    return file.kind in kinds or bool(_THRESHOLD.fullmatch(file.path.stem.lower()))


def _is_companion(file: File, evidence: Evidence) -> bool:
    if file.is_of_source and file.path.suffix != ".md":  # the model's readers can fetch the source anyway
        return True
    if _is_prose(file) or not file.contents.is_complete or not _is_small(file):
        return False
    if _is_report(file):
        return not _unexplained(file, evidence, Role.REPORT)
    return not _unexplained(file, evidence, Role.SETTINGS) or _is_only_a_vocabulary(file, evidence)


def _is_small(file: File) -> bool:
    contents = file.contents
    vectors = [group for group in contents.groups if group.form is Form.NUMBERS and not is_named_as_scores(group)]
    has_few_values = contents.values <= _MAX_VALUES and len(vectors) <= _MAX_VECTORS
    return has_few_values and not contents.tables and not contents.matrices


def _is_only_a_vocabulary(file: File, evidence: Evidence) -> bool:
    """It may have one vocabulary in several forms, or several that are each named as one or after a column."""
    lists = _unexplained(file, evidence, Role.SETTINGS)
    are_words = all(group.form in (Form.TEXTS, Form.INDEX) and is_distinct(group) for group in lists)
    if not are_words or not is_named_as_vocabulary(file.path.stem):
        return False
    texts = [group for group in file.contents.groups if group.form is Form.TEXTS or group in lists]
    longest = set(max(texts, key=lambda group: group.length).items)
    is_one = all(longest.issuperset(group.items) for group in texts)
    return is_one or all(is_named_as_vocabulary(group.name) or group.name in evidence.columns for group in lists)


def _is_prose(file: File) -> bool:
    return bool(_PROSE.search(file.path.name.lower()))


def _is_report(file: File) -> bool:
    return bool(_REPORT.search(file.path.name.lower()))

"""Chooses the files of the working folder that form the model, if the program saved none in the model folder.

The model's readers may have no access to its data. So a file's name never suffices. It needs one of these reasons:

1. It is a model or a fitted transformer by its format, or the training's observer saw it saved as one.
2. The format of such a file needs it, or the program's description of the model names it.
3. No file is a known model. All new files then form the model, and count as unrecognised.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path, PurePath

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_WEIGHTS, Format, format_of

from ..file_kinds import is_log_or_table
from ..observation import Uses
from . import format_parts
from .recognition import Holds, recognise

_USUAL_FOR_WEIGHTS = (Format.TORCH_SAVE, Format.SAFETENSORS, Format.HDF5)


@dataclass(frozen=True)
class Written:
    """The files that a program has written below `folder`."""

    folder: Path
    own: set[PurePath]
    copies: set[PurePath]  # copies of inputs; they are not in `own`
    backdated: set[PurePath]  # the files in `own` that have old times, as the members of an unpacked archive do


@dataclass(frozen=True)
class ChosenFiles:
    taken: set[PurePath] = field(default_factory=set)
    unrecognised: set[PurePath] = field(default_factory=set)  # those taken only because no file is a known model


def choose(written: Written, model: Path, present: Collection[PurePath], uses: Uses) -> ChosenFiles:
    """Returns the written files that join the model. `present` are the files that the folder `model` already has."""
    if any(_may_be_model(model, path, uses) for path in present):
        return ChosenFiles()
    models, transformers = _recognised(written, uses)
    descriptions, described = _described(written, model)
    pretrained = _of_pretrained(written)
    models |= {path for path in pretrained if PRETRAINED_WEIGHTS.fullmatch(path.name)}
    models |= {path for path in written.own if format_parts.is_in_model_folder(written.folder, path, written.own)}
    known = models | transformers | pretrained
    if models - written.backdated:  # the others are a base that the program has unpacked
        known -= written.backdated
    known |= descriptions | described
    known |= {part for path in known for part in format_parts.external_data(written.folder, path)} & written.own
    if models or described - transformers:
        return ChosenFiles(known)
    if present:  # the program has chosen its result
        return ChosenFiles()
    return ChosenFiles(known | written.own, written.own - known)


def _may_be_model(folder: Path, path: PurePath, uses: Uses) -> bool:
    """Whether a file may be a model, even in the program's own format. A report, a plot or a scaler is none."""
    file = folder / path
    saved_as = format_of(file)
    if saved_as is None:
        is_binary = b"\0" in content.head(file)
        return is_binary and not is_log_or_table(path) and Holds.TRANSFORMER not in recognise(file)
    return saved_as in _USUAL_FOR_WEIGHTS or file in uses.models or Holds.MODEL in recognise(file)


def _recognised(written: Written, uses: Uses) -> tuple[set[PurePath], set[PurePath]]:
    """The files of models, and those of transformers. A cache of prepared rows is neither, even with its scaler."""
    models: set[PurePath] = set()
    transformers: set[PurePath] = set()
    for path in written.own:
        file = written.folder / path
        with suppress(OSError):
            held = {Holds.MODEL} if file in uses.models else recognise(file)
            if file in uses.transformers:
                held.add(Holds.TRANSFORMER)
            if Holds.MODEL in held:
                models.add(path)
            elif held == {Holds.TRANSFORMER}:
                transformers.add(path)
    return models, transformers


def _described(written: Written, model: Path) -> tuple[set[PurePath], set[PurePath]]:
    """The program's descriptions in the working folder, and the files that they or the one in `model` name."""
    top = PurePath(format_parts.DESCRIPTION)
    descriptions = {top} & written.own
    described = format_parts.described_by(model, top) & written.own
    for path in written.own:
        if path.name == top.name and (named := format_parts.described_by(written.folder, path) & written.own):
            descriptions.add(path)
            described |= named
    return descriptions, described


def _of_pretrained(written: Written) -> set[PurePath]:
    """Returns the files that belong to a folder that the library transformers has saved.

    A fine-tuned model needs its configuration and its tokenizer, even if they equal those of its base.
    """
    own_folders = {path.parent for path in written.own}
    beside_own = {path for path in written.copies if path.parent in own_folders}
    candidates = written.own | {path for path in beside_own if not PRETRAINED_WEIGHTS.fullmatch(path.name)}
    return {path for path in candidates if format_parts.is_of_transformers(written.folder / path)}

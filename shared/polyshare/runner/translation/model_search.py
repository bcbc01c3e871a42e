"""Finds the model among an asset's files, and its translator.

The search reads only file names and first bytes. Nothing here loads a model, because that would run its code.

A *translator* converts the models of one framework to ONNX. A *signature* is a model's description, as in
signature.json. An *observed* description comes from the observer, which watched the model's training.
"""

from __future__ import annotations

import math
import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path, PurePosixPath
from typing import Any

import msgspec

from polyshare.core.domain.manifest import check_path
from polyshare.core.domain.selection import few
from polyshare.core.domain.translations import STANDALONE
from polyshare.errors import Invalid
from polyshare.runner.earlier.descriptions import whole_path
from polyshare.runner.translation import certified_folder, description, mlmodel, observed
from polyshare.runner.translation.certificate import Boxes, Certificate
from polyshare.runner.translation.description import AFTER_THE_MODEL, ParsedDescription
from polyshare.runner.translation.observed import ObservedModel
from polyshare.runner.translation.recognition import pretrained, sklearn
from polyshare.runner.translation.stated_description import checked, read_signature, rooted
from polyshare.runner.translation.translators import TRANSLATORS, Translator, recognisable, supported_formats
from polyshare.toolkit.model_files import content, formats
from polyshare.toolkit.model_files.thresholds import SET_ASIDE, thresholds_in
from polyshare.toolkit.pickled import versions

DEFAULT = "onnx/model.onnx"  # among several models, as in repositories of the Hugging Face Hub
_ONNX = next(one for one in TRANSLATORS if one.name == "onnx")
_FOLD = re.compile("fold(?!er)|member", re.IGNORECASE)  # a program can train one object again for each


@dataclass(frozen=True, slots=True)
class NativeModel:
    """A model's file or folder, and its translator."""

    translator: Translator
    file: str  # relative to the model's folder; "." if that is the model itself
    signature: ParsedDescription
    observed: ObservedModel | None = None
    unused: list[str] = field(default_factory=list)  # files of fitted transformers that the signature leaves out
    choice: str = ""  # why this file was taken, if there are several
    alternatives: list[str] = field(default_factory=list)  # other files of models that the program may answer with
    thresholds: list[tuple[str, float | None]] = field(default_factory=list)  # by file beside the model, if readable
    is_checkpoint: bool = False  # whether the user chose another state of the default model
    is_key_stated: bool = False  # whether the user chose among the models in the file
    certified: Certificate | None = None  # if the model is an imported translation

    @property
    def boxes(self) -> Boxes | None:
        """The rule that turns a detector's outputs into boxes.

        An imported translation has it only in its certificate.
        """
        return self.signature.boxes or (self.certified and self.certified.boxes) or None

    @property
    def framework(self) -> str:
        """The framework's name in the model's description, if the translator knows it, else its usual name."""
        stated = self.signature.framework
        return stated if stated.lower() in self.translator.frameworks else self.translator.frameworks[0]


def framework_of(path: Path) -> str | None:
    """The framework of a model's file or folder; None if it is unclear."""
    if content.is_file(path):
        found = [translator for translator in recognisable() if translator.recognises(path)]
        return found[0].frameworks[0] if len(found) == 1 else None
    try:
        return find_model(path).framework
    except Invalid:
        return None


def find_model(folder: Path, file: str | None = None, described: Mapping[str, Any] | None = None) -> NativeModel:
    """The model in `folder` and its translator. Raises Invalid saying what to add.

    `file` chooses among several models. `described` replaces the folder's signature.json.
    """
    signature = read_signature(folder) if described is None else checked(rooted(folder, described), "the signature")
    is_other_file = (file or signature.model or certified_folder.MODEL) != certified_folder.MODEL
    if not (is_other_file or signature.describes_inputs) and (certified := certified_folder.read(folder)):
        merged = checked(certified_folder.description_of(certified) | signature.stated, signature.origin)
        return NativeModel(_ONNX, certified_folder.MODEL, merged, certified=certified)
    if file:
        signature = _choosing(folder, whole_path(folder, file), signature)
    stated = _stated_translators(signature)
    place = _named_file(folder, signature.model, signature.origin) if signature.model else folder
    files = sorted(path for path in (place, *place.rglob("*")) if content.is_file(path))
    candidates = stated or recognisable()
    if "class" in signature.stated:  # a state dict with its source, whatever lies beside it
        candidates = [one for one in candidates if "transformers" not in one.within]
    elif place != folder and _is_pretrained_weights(place):
        place = place.parent
    found = _recognised(place, candidates)
    if (_ONNX, folder / certified_folder.MODEL) in found:
        found = [one for one in found if one[1] != folder / STANDALONE[0]]
    if stated and not found:
        if "source" not in signature.stated:  # weights alone can be of any framework
            _refuse_other_framework(folder, place, signature)
        if len(files) == 1:
            found = [(stated[0], files[0])]  # the owner names the framework: its loader, in the sandbox, will decide
    preferred = (place, folder / DEFAULT) if signature.model else (folder / DEFAULT, place)
    seen = observed.read(folder)
    found = _prefer(found, preferred)
    default = next((model for model in seen if any(path == folder / model.file for _, path in found)), None)
    chosen = [one for one in found if default is None or one[1] == folder / default.file]
    native = _completed(folder, _only_model(folder, chosen, files, signature), seen)
    others = [one for one in found if one not in chosen and not sklearn.is_transformer(one[1])]
    if default is None or not others:
        return native
    choice = f"{default.file} was taken, because {default.merit}. Choose another with --file: {_names(folder, others)}"
    unseen = {path.relative_to(folder).as_posix() for _, path in others} - {str(model.file) for model in seen}
    restored = [name for name in sorted(unseen) if "best" in name.lower() and not default.named_best]  # by --resume
    return replace(native, choice=choice, alternatives=[*_alternatives(default, seen), *restored])


def with_own_outputs(native: NativeModel) -> NativeModel:
    """Returns the model without the steps after its outputs, such as a threshold or the names of labels."""
    stated = {name: value for name, value in native.signature.stated.items() if name not in AFTER_THE_MODEL}
    if native.signature.boxes and native.signature.boxes.layout == "torchvision":  # its own outputs are boxes
        stated["boxes"] = {"layout": "torchvision"}
    own = native.observed and msgspec.structs.replace(native.observed, target=None)
    return replace(native, signature=checked(stated, native.signature.origin), observed=own)


def _alternatives(default: ObservedModel, seen: list[ObservedModel]) -> list[str]:
    """Returns the files of observed models that are not checkpoints of a model in the default's file.

    They count even if the default has a name such as "best".
    """
    origins = {model.origin for model in seen if model.file == default.file}
    others = [model for model in seen if model.file != default.file]
    folds = [model for model in others if model.merit == default.merit and _FOLD.search(str(model.file))]
    return sorted({str(model.file) for model in others if model.origin not in origins or model in folds})


def _completed(folder: Path, native: NativeModel, seen: list[ObservedModel]) -> NativeModel:
    """A model with its observed description, and with the transformers and thresholds beside it."""
    signature = native.signature
    stated = signature.stated
    if signature.origin == mlmodel.NAME:  # MLflow has guessed these inputs
        stated = {name: value for name, value in stated.items() if name != "inputs"}
    own = next(filter(None, (model.below(stated) for model in seen if model.file == PurePosixPath(native.file))), None)
    if own:
        signature = checked(signature.stated | own.signature, signature.origin)
    try:
        description.check_window(signature)
        if native.translator.environment in versions.TRANSLATORS:
            description.check_for_tables(signature)
    except ValueError as error:
        raise Invalid(f"{signature.origin} can't be read: {error}") from error
    used = [native.file, *(step.file for step in signature.steps or ()), *(own.used if own else ())]
    names = (path.relative_to(folder).as_posix() for path in sorted(folder.rglob("*")))
    beside = [name for name in names if name not in used and not name.startswith(observed.FOLDER)]
    unused = [name for name in beside if sklearn.is_transformer(folder / name)]
    numbered = [step for step in signature.steps or () if step.mean and "steps" in stated]
    if len(unused) <= len(numbered) + sum(bool(stated.get(name)) for name in ("labels", "classes", "answer_scale")):
        unused = []  # the user has stated their numbers or names
    saved = ((name, value) for name in beside if name != signature.origin for value in thresholds_in(folder / name))
    thresholds = [(name, value if math.isfinite(value) else None) for name, value in saved]
    if content.is_file(folder / observed.FOLDER / SET_ASIDE):
        thresholds.append(("a work file", None))
    return replace(
        native,
        signature=signature,
        observed=own,
        unused=unused,
        thresholds=thresholds,
        is_checkpoint=bool(own and own.file != seen[0].file and str(own.file) not in _alternatives(seen[0], seen)),
        is_key_stated=bool(stated.get("key")),
    )


def _stated_translators(signature: ParsedDescription) -> list[Translator]:
    """The translators for the framework in a model's description. Raises Invalid if that framework is unsupported."""
    framework = signature.framework.lower()
    stated = [one for one in TRANSLATORS if framework in one.frameworks or framework in one.within]
    if framework and not stated:
        problem = f"{signature.origin} names the unsupported framework {signature.framework[:100]!r}"
        raise Invalid(f"{problem}; supported: {supported_formats()}")
    return stated


def _is_pretrained_weights(path: Path) -> bool:
    """Whether a file has the weights of a model that is a whole folder."""
    return bool(formats.PRETRAINED_WEIGHTS.fullmatch(path.name) and pretrained.library(path.parent))


def _refuse_other_framework(folder: Path, place: Path, signature: ParsedDescription) -> None:
    """Raise Invalid if any translator recognises a model at `place`, after the stated ones found none."""
    if others := _recognised(place, recognisable()):
        translator, path = others[0]
        raise Invalid(
            f"{signature.origin} names the framework {signature.framework!r}, "
            f"but {path.relative_to(folder)} is a model of {translator.frameworks[0]}: correct it"
        )


def _prefer(found: list[tuple[Translator, Path]], paths: tuple[Path, ...]) -> list[tuple[Translator, Path]]:
    """The models at the first of `paths` that has any; otherwise all models."""
    for preferred in paths:
        if there := [(translator, path) for translator, path in found if path == preferred]:
            return there
    return found


def _only_model(
    folder: Path, found: list[tuple[Translator, Path]], files: list[Path], signature: ParsedDescription
) -> NativeModel:
    """The one model that was found among `files`. Raises Invalid if there are several, or none."""
    if len(found) == 1:
        translator, path = found[0]
        return NativeModel(translator, path.relative_to(folder).as_posix(), signature)
    if found:
        advice = 'name one in signature.json as "model", or with --file'
        if transformers := [one for one in found if sklearn.is_transformer(one[1])]:
            advice = (
                f"there is fitted preprocessing in {_names(folder, transformers)}, which --file would leave out. "
                'Translate with a --signature such as {"model": "model.pkl", "steps": [{"file": "scaler.pkl"}]}'
            )
        raise Invalid(f"several files could be the model ({_names(folder, found)}): {advice}")
    names = few([path.relative_to(folder).as_posix() for path in files]) or "no files"
    raise Invalid(
        f"no supported model among {names}; supported: {supported_formats()}. "
        'If one is, add a signature.json with "framework" and "model"'
    )


def _choosing(folder: Path, file: str, signature: ParsedDescription) -> ParsedDescription:
    """Returns the description for the model in `file`. A description of another model or framework is discarded."""
    try:
        found = _recognised(_named_file(folder, file, "--file"), recognisable())
    except Invalid:
        found = []
    if signature.model and PurePosixPath(signature.model) == PurePosixPath(file):
        return signature
    if not found:
        models = _names(folder, _recognised(folder, recognisable())) or "none"
        raise Invalid(f"--file {file[:200]} is not a model of this asset; its models: {models}")
    if signature.model or signature.framework.lower() not in ("", *found[0][0].frameworks, *found[0][0].within):
        signature = ParsedDescription()
    return msgspec.structs.replace(signature, model=file)


def _names(folder: Path, found: list[tuple[Translator, Path]]) -> str:
    return few(
        [". (the whole folder)" if one == folder else one.relative_to(folder).as_posix() for _, one in found], 12
    )


def _named_file(folder: Path, name: str, source: str) -> Path:
    """The model's file or folder named in its description. Raises Invalid if it is not there."""
    refused = Invalid(f"{source} names the model file {name[:200]!r}, which is not there")
    relative = PurePosixPath(name)  # ./model and model/ are model
    try:
        if name != ".":
            check_path(str(relative))
    except Invalid as error:
        raise refused from error
    path = folder / relative
    linked = any((folder / part).is_symlink() for part in (relative, *relative.parents[:-1]))
    if linked or not (content.is_file(path) or content.is_folder(path)):
        raise refused
    return path


def _recognised(folder: Path, translators: list[Translator]) -> list[tuple[Translator, Path]]:
    """The models at and below `folder`. A folder that is a model is searched only if it is a repository."""
    found: list[tuple[Translator, Path]] = []
    waiting = [folder]
    while waiting:
        path = waiting.pop()
        matches = [(translator, path) for translator in translators if translator.recognises(path)]
        found += matches
        if not matches and content.is_folder(path) and path.name != observed.FOLDER:
            waiting += path.iterdir()
        elif pretrained.library(path):  # without its own weights and modules, such as 2_Dense
            own = (formats.PRETRAINED_WEIGHTS.pattern, r"\d+_\w+", r"(training_args|optimizer|scheduler|rng_state)\..*")
            waiting += (one for one in path.iterdir() if not re.fullmatch("|".join(own), one.name))
    return sorted(found, key=lambda one: one[1])

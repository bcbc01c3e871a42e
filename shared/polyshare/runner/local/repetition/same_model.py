"""Decides whether a repeated training gave the same model as the registered one, although their bytes differ.

Timestamps and random ids explain most differences. For the rest, both models are translated to ONNX on this machine.
Translations are canonical, so equal ONNX bytes and equal preprocessing show the same model.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath
from typing import Any

from polyshare.errors import Invalid
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.local.repetition.files import FileDifference, Folder, Pair
from polyshare.runner.translation import isolated_find, observed
from polyshare.runner.translation.certificate import Certificate
from polyshare.runner.translation.model_search import NativeModel
from polyshare.runner.translation.runs import LimitExceeded, TranslationFailed
from polyshare.toolkit.model_files.formats import PRETRAINED_WEIGHTS
from polyshare.toolkit.rules import Rules, is_prepared

Translate = Callable[[Path, str | None, Mapping[str, Any] | None], Path]  # from a folder, a file and a signature
Distance = Callable[[Path, Path], str]  # of two translations' answers, as a sentence
_IN_FOLDER = re.compile(
    rf"{PRETRAINED_WEIGHTS.pattern}|(saved_model|fingerprint|keras_metadata)\.pb|variables/variables\..*"
)


@dataclass(frozen=True, slots=True)
class ModelVerdict:
    is_same: bool
    shown: list[str]  # sentences
    is_open: bool = False  # some bytes differ that no translation covers


@dataclass(frozen=True, slots=True)
class ModelComparison:
    """Compares a registered model with its repetition.

    `file` and `signature` are the options of the model's registered translation, if it needed any.
    """

    registered: Folder
    repeated: Folder
    pairs: list[Pair]
    translate: Translate
    distance: Distance
    file: str | None = None
    signature: Mapping[str, Any] | None = None

    def decide(self) -> ModelVerdict:
        """Returns the verdict, and updates the `difference` of the pairs.

        Raises Unavailable or LimitExceeded if this machine can't decide.
        """
        if not any(pair.is_unexplained for pair in self.pairs):
            return ModelVerdict(True, ["the model's files are equal, apart from times and random ids"])
        try:
            return self._by_translations()
        except LimitExceeded:
            raise
        except (Invalid, TranslationFailed) as error:
            problem = f"the answers can't be compared without a translation: {error.message[:300]}"
            return ModelVerdict(False, [problem], is_open=True)

    def _by_translations(self) -> ModelVerdict:
        shown = []
        file, signature = self.file, self.signature
        while True:
            finding = self._compare(file, signature)
            shown += finding.shown
            if not finding.is_same:
                return ModelVerdict(False, shown)
            further = next((pair for pair in self.pairs if pair.is_unexplained), None)
            if further is None:
                is_open = any(pair.is_in_doubt for pair in self.pairs)
                return ModelVerdict(not is_open, shown, is_open)
            file, signature = self._model_with(further), None
            if file is None:
                shown.append(f"{further.path} differs too, and is part of no translation")
                return ModelVerdict(False, shown, is_open=True)

    def _compare(self, file: str | None, signature: Mapping[str, Any] | None) -> ModelVerdict:
        """Translate one registered model, and its counterpart."""
        ours = self.translate(self.repeated.root, self._with_own_paths(file), self._with_own_paths(signature))
        try:
            theirs = self.translate(self.registered.root, file, signature)
        except LimitExceeded:
            raise
        except (Invalid, TranslationFailed) as error:
            return ModelVerdict(False, [f"only the repeated model translates: {error.message[:300]}"])
        native = isolated_find.find_model_isolated(self.registered.root, file, signature)
        their_result, our_result = (read_certificate(one / "certificate.json") for one in (theirs, ours))
        name = "the model" if native.file == "." else native.file
        if (their_result.onnx.digest, their_result.onnx.data) != (our_result.onnx.digest, our_result.onnx.data):
            return ModelVerdict(False, [f"{name} translates to another ONNX file", self.distance(theirs, ours)])
        if _rules(their_result) != _rules(our_result):
            return ModelVerdict(
                False, [f"{name} translates to the same ONNX file, but with other preprocessing or classes"]
            )
        takes_prepared = is_prepared(our_result.rules())
        self._explain(native, their_result)
        steps = "which takes prepared values" if takes_prepared else "with the same preprocessing"
        return ModelVerdict(True, [f"{name} translates to the same ONNX file ({our_result.onnx.digest}), {steps}"])

    def _explain(self, native: NativeModel, certificate: Certificate) -> None:
        """Mark the files that an equal translation accounts for."""
        has_keys = native.signature.key or any(step.key for step in native.signature.steps or ())
        is_whole = not has_keys and not certificate.model.left_out
        is_only_model = len(observed.read(self.repeated.root)) == 1
        for pair in self.pairs:
            if pair.difference is not FileDifference.BYTES:
                continue
            if _is_part(pair.registered, native):
                pair.difference = FileDifference.TRANSLATED if is_whole else FileDifference.PART
            elif pair.registered == observed.FILE and is_only_model:
                pair.difference = FileDifference.TRANSLATED

    def _model_with(self, pair: Pair) -> str | None:
        """The file or folder of the model that a differing file belongs to."""
        if pair.difference is not FileDifference.BYTES:
            return None
        for place in (pair.registered, str(PurePosixPath(pair.registered).parent)):
            with suppress(Invalid):
                if _is_part(pair.registered, isolated_find.find_model_isolated(self.registered.root, place)):
                    return place
        return None

    def _with_own_paths(self, value: Any) -> Any:
        """A path or a signature of the registered model, with the paths that its files have in the repetition."""
        if isinstance(value, Mapping):
            return {name: self._with_own_paths(inner) for name, inner in value.items()}
        if isinstance(value, list):
            return list(map(self._with_own_paths, value))
        for pair in self.pairs:
            theirs, ours = PurePosixPath(pair.registered), PurePosixPath(pair.repeated)
            if pair.repeated and theirs != ours and value in (str(theirs), str(theirs.parent)):
                return str(ours if value == str(theirs) else ours.parent)
        return value


def _is_part(path: str, native: NativeModel) -> bool:
    """Whether a translation is made from this file."""
    if path in (native.file, *(step.file for step in native.signature.steps or ())):
        return True
    file = PurePosixPath(path)
    return file.is_relative_to(native.file) and bool(_IN_FOLDER.fullmatch(str(file.relative_to(native.file))))


def _rules(certificate: Certificate) -> Rules:
    """Returns a certificate's rules for the inputs, without the warnings, which can name folders with times."""
    rules = certificate.rules()
    if checked := rules["preprocessing"]:
        checked["warnings"] = []
    return rules

"""Reads the descriptions that the observer, which watches a training program, has left beside its model.

They are as untrusted as any output of a job.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Literal

import msgspec

from polyshare.core.domain import decoding
from polyshare.runner.translation.certificate import Preprocessing
from polyshare.runner.translation.description import has_note_on_window
from polyshare.toolkit.model_files import content

FOLDER = "polyshare-observed"
FILE = f"{FOLDER}/models.json"
_MAX_BYTES = 64 * 1024 * 1024
# The fields of a description that lead from raw data to the model's input. They only make sense together.
_WAY_IN = ("columns", "steps", "window", "image", "image_shape", "sound", "encoding", "max_length")
# The fields that lead from the model's outputs to its answers.
_WAY_OUT = ("labels", "classes", "answer_scale")
_OTHER_WAY = Preprocessing("unknown", "preprocessing was not checked, because your description states it")


class ObservedTarget(msgspec.Struct, frozen=True):
    """The values that the model was fitted to.

    `form` says whether they are a registered `column`, its `codes`, or values that were `computed` from one or several
    columns. It is `inverted` if the program computes with the model's outputs, and `inputs` for an autoencoder.
    `unseen` occurs only in stored models.
    """

    form: Literal["column", "codes", "computed", "inverted", "inputs", "unseen"]
    column: str = ""


class ObservedModel(msgspec.Struct, frozen=True):
    """The observer's description of a model's file."""

    signature: dict[str, Any]  # as in signature.json
    preprocessing: Preprocessing  # with that signature
    without_steps: Preprocessing | None = None  # if the signature has steps
    ranges: list[list[tuple[float, float]] | None] = []  # of each input, for generating rows
    used: list[str] = []  # the files of fitted transformers that the signature accounts for
    unused: list[str] = []  # and the saved transformers that it doesn't
    best: bool = False  # whether the program marks it as its best
    problem: str = ""  # why the signature is incomplete
    named_best: bool = False
    origin: int = 0  # equal for the checkpoints and copies of one model
    target: ObservedTarget | None = None
    row_arguments: list[str] = []  # of the program's calls, with a value for each row
    live: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]*$")] = ""  # names the work file with its live answers
    live_error: Annotated[str, msgspec.Meta(max_length=500)] = ""  # the type and line of an error in getting them

    @property
    def merit(self) -> str:
        """Why the model is the default, if it is the first one."""
        if self.best:
            return "the program marks it as the best"
        return 'its name contains "best"' if self.named_best else "it is the last model that was saved"

    @property
    def file(self) -> PurePosixPath:
        return PurePosixPath(str(self.signature.get("model")))

    def below(self, stated: Mapping[str, Any]) -> ObservedModel | None:
        """This observation, with the user's own description laid over it; None if that describes another model."""
        own = dict(self.signature)
        if any(stated[name] != own.get(name) for name in ("key", "class") if stated.get(name)):
            return None
        has_other_answers = any(stated[name] != own.get(name) for name in _WAY_OUT if name in stated)
        target = None if has_other_answers else self.target
        if stated.get("alarm"):  # an observer can have taken the scaler of the inputs for one of the targets
            own.pop("answer_scale", None)
        if "source" in stated:
            own.pop("skeleton", None)
        if has_note_on_window(stated):
            stated = {name: value for name, value in stated.items() if name != "window"}
        if _cuts_alike(stated.get("window"), own.get("window")):
            own["window"] = own["window"] | stated["window"]
            stated = {**stated, "window": own["window"]}
        if all(stated[name] == own.get(name, []) for name in _WAY_IN if name in stated):
            preprocessing = self.preprocessing
            if "columns" in stated:
                preprocessing = msgspec.structs.replace(preprocessing, tied={}, ambiguous=False)
            return msgspec.structs.replace(
                self, signature={**own, **stated}, preprocessing=preprocessing, target=target
            )
        preprocessing = _OTHER_WAY
        if not any(stated.get(name) for name in ("steps", "image", "sound", "encoding")):
            bare = self.without_steps or self.preprocessing
            settles_doubt = bare.takes == "unknown" and bool(stated.get("columns"))
            preprocessing = _OTHER_WAY if bare.takes == "raw" or settles_doubt else bare
        kept = {name: value for name, value in own.items() if name not in _WAY_IN}
        if "window" in own and not stated.get("window"):
            kept.pop("series", None)
        if stated.get("steps") == [] and own.get("steps") and kept.pop("answer_scale", None):  # the bare model
            target = None
        if names := self._scaled_columns(stated.get("steps")):
            kept["columns"] = names
        of_own_inputs: dict[str, Any] = {"without_steps": None, "ranges": [], "unused": [], "live": ""}
        return msgspec.structs.replace(
            self, signature={**kept, **stated}, preprocessing=preprocessing, target=target, **of_own_inputs
        )

    def _scaled_columns(self, steps: Any) -> list[str]:
        """The names of the model's columns, if the user's only step scales each of them."""
        names = [column.name for column in (self.without_steps or self.preprocessing).columns]
        match steps:
            case [{"mean": [*means]}] if len(means) == len(names) and all(names):
                return names
        return []


def _cuts_alike(stated: Any, own: Any) -> bool:
    """Whether a stated window only adds to the observed one, for example how far ahead it predicts."""
    if not isinstance(stated, dict) or not isinstance(own, dict):
        return False
    return all(stated[name] == own.get(name, False) for name in ("rows", "by_column") if name in stated)


class _Document(msgspec.Struct):
    models: list[ObservedModel]


def read(folder: Path) -> list[ObservedModel]:
    """The observed models in a model's folder, the default first; none if the file is missing or damaged."""
    if not content.is_folder(folder / FOLDER):
        return []
    try:
        return decoding.decode(content.head(folder / FILE, _MAX_BYTES), _Document).models
    except (ValueError, RecursionError):
        return []


def charsets(folder: Path) -> Iterator[str]:
    """The character sets in which the training of each observed model read its tables. They are not checked."""
    for model in read(folder):
        match model.signature:
            case {"reading": {"parameters": {"charset": str(charset)}}}:
                yield charset

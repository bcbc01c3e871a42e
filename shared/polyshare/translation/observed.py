"""Reads the descriptions that polyshare.observer left beside a model. They are as untrusted as any output of a job."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any

import msgspec

from polyshare.domain import decoding
from polyshare.model_files import content
from polyshare.translation.certificate import Preprocessing

FOLDER = "polyshare-observed"
FILE = f"{FOLDER}/models.json"
_MAX_BYTES = 64 * 1024 * 1024
# The fields of a description that lead from raw data to the model's input. They only make sense together.
_WAY_IN = ("columns", "steps", "image", "image_shape", "encoding", "max_length")
_OTHER_WAY = Preprocessing("unknown", "preprocessing was not checked, because your description states it")


class ObservedModel(msgspec.Struct, frozen=True):
    """A model's file, as its training has shown it."""

    signature: dict[str, Any]  # as in signature.json
    preprocessing: Preprocessing  # with that signature
    without_steps: Preprocessing | None = None  # if the signature has steps
    ranges: list[list[tuple[float, float]] | None] = []  # of each input, for generating rows
    used: list[str] = []  # the files of fitted transformers that the signature accounts for
    unused: list[str] = []  # and the saved transformers that it doesn't
    best: bool = False  # whether the program marks it as its best
    problem: str = ""  # why the signature is incomplete

    @property
    def file(self) -> PurePosixPath:
        return PurePosixPath(str(self.signature.get("model")))

    def below(self, stated: Mapping[str, Any]) -> ObservedModel | None:
        """This observation, with the user's own description laid over it; None if that describes another model."""
        own = dict(self.signature)
        if any(stated[name] != own.get(name) for name in ("key", "class") if stated.get(name)):
            return None
        if "source" in stated:
            own.pop("skeleton", None)
        if all(stated[name] == own.get(name, []) for name in _WAY_IN if name in stated):
            return msgspec.structs.replace(self, signature={**own, **stated})
        preprocessing = _OTHER_WAY
        if not any(stated.get(name) for name in ("steps", "image", "encoding")):
            bare = self.without_steps or self.preprocessing
            preprocessing = bare if bare.takes != "raw" else _OTHER_WAY
        kept = {name: value for name, value in own.items() if name not in _WAY_IN}
        if names := self._scaled_columns(stated.get("steps")):
            kept["columns"] = names
        return ObservedModel({**kept, **stated}, preprocessing, best=self.best, problem=self.problem)

    def _scaled_columns(self, steps: Any) -> list[str]:
        """The names of the model's columns, if the user's only step scales each of them."""
        names = [column.name for column in (self.without_steps or self.preprocessing).columns]
        match steps:
            case [{"mean": [*means]}] if len(means) == len(names) and all(names):
                return names
        return []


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

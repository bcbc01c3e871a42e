"""Compares the weights of models, by the paths and digests of their files. A licence or a tokenizer is no weight."""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Protocol

from polyshare.core.domain.manifest import is_pack

_LEAST_BYTES = 128  # smaller files can be equal by chance
_WEIGHTS = re.compile(
    r".*\.(onnx|onnx[._]data|ort|safetensors|bin|pt|pth|pt2|ckpt|gguf|msgpack|npz|npy|pkl|pickle|joblib|skops|sav"
    r"|keras|h5|hdf5|tflite|pb|data-\d+-of-\d+|cbm|ubj|bst)(\.(gz|xz|z|bz2))?"
)
_MAYBE_WEIGHTS = re.compile(r".*\.(json|txt|model|xml|zip)|[^.]+")  # boosters have no suffix of their own
_COMPANION = re.compile(
    r"(readme|licen[cs]e|copying|notice|changelog|requirements|signature|certificate|training_args|vocab|merges"
    r"|\w*tokenizer|\w*config|special_tokens|added_tokens|spiece|sentencepiece|mlmodel)([._-].*)?"
)


class ModelFile(Protocol):
    @property
    def path(self) -> str: ...
    @property
    def size(self) -> int: ...
    @property
    def digest(self) -> object: ...


@dataclass(frozen=True, slots=True)
class WeightDigests:
    """The digests of a model's weight files.

    `others` has the digests of its files whose names could belong to a gradient-boosting model (a booster) too, such as
    model.json.
    """

    digests: frozenset[str]
    others: frozenset[str]

    @classmethod
    def of(cls, files: Iterable[ModelFile]) -> WeightDigests:
        """Collects the digests of the files whose names show a format of weights.

        If there are none, takes the files that could be weights, or else the packs (tar files of small files).
        """
        certain, possible, packs = set(), set(), set()
        for file in files:
            name = file.path.rpartition("/")[2].lower()
            if file.size < _LEAST_BYTES or _COMPANION.fullmatch(name):
                continue
            if _WEIGHTS.fullmatch(name):
                certain.add(str(file.digest))
            elif _MAYBE_WEIGHTS.fullmatch(name):
                possible.add(str(file.digest))
            elif is_pack(file.path):
                packs.add(str(file.digest))
        if certain:
            return cls(frozenset(certain), frozenset(possible))
        return cls(frozenset(possible or packs), frozenset())

    def equal(self, other: WeightDigests) -> bool:
        """Whether both models have the same weights.

        Two different boosters with the same scaler are not equal, but a model stays equal if a note is added.
        """
        has_replaced_file = bool(self.others - other.others and other.others - self.others)
        return bool(self.digests) and self.digests == other.digests and not has_replaced_file

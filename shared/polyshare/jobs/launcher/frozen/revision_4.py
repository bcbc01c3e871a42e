"""Chooses the files of the working folder that belong to the model, in revision 4 of the contract.

The model's readers may have no access to its data. So a file needs one of these reasons:

1. Its content is a model or a fitted transformer, or the observer has seen that it is.
2. A model's own format needs it, or the program's description of the model names it.
3. It is named as a companion of a model, and has only settings, a vocabulary, or a few numbers for each input.
4. No file is a known model, and this one is the training's only result.
"""

from __future__ import annotations

import enum
import functools
import re
from collections.abc import Collection, Iterable
from pathlib import Path, PurePath

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_PROCESSOR, PRETRAINED_WEIGHTS, Format, format_of

from ..file_kinds import Kind
from .inventory import Inventory, inventory

_PRETRAINED = f"{PRETRAINED_WEIGHTS.pattern}|(adapter_|sentence_bert_)?config(_sentence_transformers)?\\.json"
_MODEL_FOLDERS = {  # a file that marks a folder as a model, and the paths of that model's parts
    "saved_model.pb": r"(saved_model|fingerprint|keras_metadata)\.pb|(variables|assets)/.*",
    "MLmodel": r"MLmodel|(conda|python_env)\.yaml|requirements\.txt|(python_)?model\.\w+|(data|code|artifacts)/.*",
    "modules.json": rf"modules\.json|(\d+_\w+/)?({_PRETRAINED}|{PRETRAINED_PROCESSOR.pattern})",
    "_CHECKPOINT_METADATA": r".*",
}
_TENSORFLOW_CHECKPOINT = b"_CHECKPOINTABLE_OBJECT_GRAPH"
_OF_TRANSFORMERS = re.compile(rb'"(transformers_version|peft_type|tokenizer_class|pretrained_cfg)"')
_VOCABULARY = re.compile(
    r"vocab|token|encoder|merges|class|label|column|feature|stoi|itos|(word|char)s?(2|_to_|_index)"
)
_RESULT = re.compile(
    r"(?<![a-z])([a-z]*model|weights?|params?|parameters|coef[a-z]*|checkpoint|ckpt|[a-z]*net)[^a-z]*$"
)
# The keys of a checkpoint's own lists.
_BOOKKEEPING = re.compile(r"loss|acc(s|urac|\b)|hist|metric|score|rng|random|sched|milestone|\blrs?\b")
_MAY_BE_DATA = "which may be private data: look at it before you share the model"
_THRESHOLD = re.compile(r"((best|decision|optimal|anomaly)_)?(threshold|cutoff)")  # not customers_above_threshold
_VARIANT = re.compile(r"best|final|last|latest|epoch|step|[^a-z]")

_MAX_VALUES = 200
_MAX_VECTORS = 8
_MAX_CHANNELS = 4  # a vector of this length needs no input of the same width


class _Extra(enum.IntEnum):
    """The most suspect thing in a file, apart from models and settings."""

    NOTHING = 0
    LIST = 1
    TABLE = 2


class Selection:
    """`kinds` has the program's own files, each with the kind that its name suggests. The content must fit too.

    `observed` are the files in which the observer has found models, and `widths` the possible numbers of inputs.
    """

    def __init__(
        self, folder: Path, kinds: dict[PurePath, Kind], observed: Collection[Path], widths: Collection[int]
    ) -> None:
        self._folder = folder
        self._kinds = kinds
        self._observed = observed
        self._widths = widths
        self._inventory = functools.cache(self._read)
        self.warnings: list[str] = []

    def choose(self, *, needs_result: bool) -> set[PurePath]:
        """With `needs_result`, the model folder is empty, and so even a file without a model's name can be taken."""
        parts = set(filter(self._is_part_of_model, self._kinds))
        models = self._models() | set(filter(self._is_in_model_folder, parts))
        companions = [Kind.MODEL, Kind.DESCRIPTION]
        if not models:
            models = self._result(needs_result)
            companions.append(Kind.UNKNOWN)
        models |= self._described()
        transformers = {path for path in self._kinds if self._is_transformer(path)}
        if not models and not transformers:
            return set()
        named = [
            path for path, kind in self._kinds.items() if kind in companions or _THRESHOLD.fullmatch(path.stem.lower())
        ]
        beside = set(filter(self._is_companion, named))
        return models | parts | transformers | beside | self._external_weights(models)

    def _read(self, path: PurePath) -> Inventory:
        """A program can leave gigabytes of texts that are named as data. Parsing them would not change the choice."""
        is_excluded = self._kinds[path] in (Kind.DATA, Kind.LOG) and format_of(self._folder / path) is None
        return Inventory(is_complete=False) if is_excluded else inventory(self._folder / path)

    def _models(self) -> set[PurePath]:
        """A file with data beside its model, such as a whole experiment, is taken only if no cleaner one exists."""
        extras = {path: _Extra.NOTHING for path in self._kinds if self._folder / path in self._observed}
        extras |= {path: self._extra(path) for path in self._kinds if self._inventory(path).models}
        least = min(extras.values(), default=_Extra.NOTHING)
        taken = {path for path, extra in extras.items() if extra == least}
        if least != _Extra.NOTHING:
            self.warnings.append(f"{min(taken)} has a {least.name.lower()} beside its model, {_MAY_BE_DATA}")
        if left_out := extras.keys() - taken:
            self.warnings.append(f"{min(left_out)} was left out, because it may have data beside its model")
        return taken

    def _extra(self, path: PurePath) -> _Extra:
        found = self._inventory(path)
        if found.tables or found.matrices:
            return _Extra.TABLE
        lengths = [size for key, size in found.word_lists if not _VOCABULARY.search(f"{path.name} {key}".lower())]
        lengths += [size for key, size in found.vectors if not (found.models and _BOOKKEEPING.search(key.lower()))]
        fit_inputs = all(length <= _MAX_CHANNELS or length in self._widths for length in lengths)
        return _Extra.NOTHING if fit_inputs else _Extra.LIST

    def _result(self, needs_result: bool) -> set[PurePath]:
        """The checkpoints of a model in the program's own format; none if different files could be that model."""
        kinds = (Kind.MODEL, Kind.UNKNOWN) if needs_result else (Kind.MODEL,)
        files = [path for path, kind in self._kinds.items() if kind in kinds and not self._is_transformer(path)]
        large = {path for path in files if not self._is_companion(path)}
        plainly_named = [path for path in files if _RESULT.match(_VARIANT.sub("", path.stem.lower()))]
        possible = [path for path in files if not self._has_rows(path)]
        named = [path for path in possible if _RESULT.search(_VARIANT.sub(" ", path.stem.lower()))]
        for candidates in (plainly_named, named, large.intersection(possible), possible):
            families = {_VARIANT.sub("", path.name.lower()) for path in candidates if path in large}
            if candidates and len(families) <= 1:
                self.warnings.append(f"{min(candidates)} has an unknown content, {_MAY_BE_DATA}")
                return set(candidates)
        return set()

    def _has_rows(self, path: PurePath) -> bool:
        found = self._inventory(path)
        return bool(found.tables or found.row_widths.intersection(self._widths))

    def _is_transformer(self, path: PurePath) -> bool:
        found = self._inventory(path)
        return bool(found.transformers) and self._has_only_settings(path, found)

    def _is_companion(self, path: PurePath) -> bool:
        found = self._inventory(path)
        return found.is_complete and self._has_only_settings(path, found)

    def _has_only_settings(self, path: PurePath, found: Inventory) -> bool:
        is_small = found.values <= _MAX_VALUES and len(found.vectors) <= _MAX_VECTORS
        return is_small and self._extra(path) == _Extra.NOTHING

    def _is_part_of_model(self, path: PurePath) -> bool:
        if re.fullmatch(f"{_PRETRAINED}|{PRETRAINED_PROCESSOR.pattern}", path.name):
            configurations = (self._folder / path.parent).glob("*config.json")
            if any(_OF_TRANSFORMERS.search(content.head(one)) for one in configurations):
                return True
        return self._is_in_model_folder(path)

    def _is_in_model_folder(self, path: PurePath) -> bool:
        for folder in path.parents:
            for mark, parts in _MODEL_FOLDERS.items():
                if folder / mark in self._kinds and re.fullmatch(parts, path.relative_to(folder).as_posix()):
                    return True
        is_checkpoint = re.fullmatch(r"\.index|\.data-\d+-of-\d+", path.suffix)
        return bool(is_checkpoint) and _TENSORFLOW_CHECKPOINT in content.head(self._folder / path.with_suffix(".index"))

    def _described(self) -> set[PurePath]:
        """A signature.json of the program, with the files that it names."""
        found = set()
        for description in (path for path in self._kinds if path.name == "signature.json"):
            text = content.head(self._folder / description).decode(errors="replace")
            names = re.findall(r'"(?:model|source|parameters|file)"\s*:\s*"([^"]+)"', text)
            if named := {description.parent / name for name in names} & self._kinds.keys():
                found |= {description, *named}
        return found

    def _external_weights(self, models: Iterable[PurePath]) -> set[PurePath]:
        """The files that ONNX models name as the `location` of their tensors."""
        found = set()
        for model in (path for path in models if format_of(self._folder / path) is Format.ONNX):
            graph = (self._folder / model).read_bytes()
            for field in re.finditer(rb"\x08location\x12(.)", graph, re.DOTALL):
                name = graph[field.end() : field.end() + ord(field[1])]
                found.add(model.parent / name.decode(errors="replace"))
        return found & self._kinds.keys()

"""Finds a model and its transformers in their files, which can hold dicts, lists and tuples of them.

It also lists the objects that the translation leaves out. An object's *place* is its file and keys, as in
`model.pkl[scaler]`.
"""

from __future__ import annotations

import functools
import inspect
import json
import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path, PurePosixPath
from typing import Any

from sklearn.exceptions import NotFittedError
from sklearn.utils.validation import check_is_fitted

from polyshare.toolkit.pickles import left_out
from polyshare.toolkit.pickles.left_out import place
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.sklearn import saved_file
from polyshare.toolkit.programs.translators.sklearn.description import Key, StatedStep

_MAX_DEPTH = 8  # of nested containers
_SET_BY_VALIDATION = ("n_features_in_", "feature_names_in_")
_MAX_LISTED = 20  # objects in a message


class SavedObjects:
    """The files in a model's folder. It reads each file once, and records which objects are used.

    Its methods raise Unsupported.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._contents: dict[str, Any] = {}
        self._loadings: list[dict[str, Any]] = []
        self._used: list[Any] = []

    def read(self, file: str, reader: saved_file.Reader = saved_file.read) -> Any:
        """The whole content of a file."""
        name = str(PurePosixPath(file))
        if name not in self._contents:
            self._contents[name], how = reader(self.folder / name)
            self._loadings.append(how)
        return self._contents[name]

    def model(self, file: str, key: Key) -> Any:
        found = self._take(file, key)
        if not _is_estimator(found):
            raise Unsupported(
                f"{place(file, key)} holds a {type(found).__name__}, not a scikit-learn estimator or pipeline"
                + _advice(file, dict(_estimators(self.read(file))))
            )
        return found

    def transformer(self, step: StatedStep) -> Any:
        path = (self.folder / step.file).resolve()
        if not (path.is_relative_to(self.folder.resolve()) and path.is_file()):
            raise Unsupported(f"in signature.json, {step.title} names a file that is not among the model's files")
        found = self._take(step.file, step.key)
        if _is_fitted_transformer(found):
            return found
        message = f"{place(step.file, step.key)} holds a {type(found).__name__}, which is not a fitted transformer"
        keys = [json.dumps(key) for key, one in _estimators(self.read(step.file)) if _is_fitted_transformer(one)]
        if keys:
            message += f': set "key" of {step.title} to one of {", ".join(keys[:_MAX_LISTED])}'
        raise Unsupported(message)

    def unused(self, labels: Sequence[Any]) -> list[str]:
        """The places of the fitted transformers that are not used. The encoder of these `labels` counts as used."""
        unused = self._unused().items()
        return [name for name, one in unused if _is_fitted_transformer(one) and not _encodes(one, labels)]

    def other_models(self) -> list[str]:
        return [name for name, one in self._unused().items() if hasattr(one, "predict")]

    def other_items(self, known: Sequence[Sequence[Any]]) -> dict[str, Any]:
        """All other saved objects that may affect the answers, by place.

        `known` are the translation's classes and columns. Saved copies of these lists are not reported.
        """
        found: dict[str, Any] = {}
        for file, content in self._contents.items():
            found |= left_out.items(file, content, dict(_estimators(content)), known)
        for name, value in self._added().items():
            if left_out.is_item((name,), value, known):
                found[f"the attribute {name}"] = value
        return found

    def without_parameters(self, numbers: dict[str, float]) -> dict[str, float]:
        """The `numbers` without those that are named like a parameter of the model, except "threshold".

        A program may save its model's own settings, such as C=0.1, beside the model.
        """
        own = {name.rpartition("__")[2] for one in self._used for name in _parameters(one)} - {"threshold"}
        return {place: value for place, value in numbers.items() if place.rpartition("[")[2][:-1] not in own}

    def attributes(self) -> list[str]:
        """The places of all attributes that the program has added to the used objects, even mere bookkeeping."""
        return [f"the attribute {name}" for name in self._added()]

    def how(self) -> dict[str, Any]:
        """The part of the signature that says how the files were loaded."""
        return {
            "loaded_by": ", ".join(dict.fromkeys(one["loaded_by"] for one in self._loadings)),
            "untrusted_types": sorted({name for one in self._loadings for name in one["untrusted_types"]}),
        }

    def limits(self) -> list[str]:
        """The certificate's sentences about the loading."""
        return list(dict.fromkeys(limit for one in self._loadings for limit in one["limits"]))

    def _added(self) -> dict[str, Any]:
        parts = (part for one in self._used for part in with_parameters(one) if _is_estimator(part))
        return {name: getattr(part, name) for part in parts for name in _added_attributes(part)}

    def _unused(self) -> dict[str, Any]:
        used = {id(part) for one in self._used for part in with_parameters(one)}
        return {
            place(file, key): one
            for file, content in self._contents.items()
            for key, one in _estimators(content)
            if id(one) not in used
        }

    def _take(self, file: str, key: Key) -> Any:
        found = self.read(file)
        for depth, part in enumerate(key):
            entries = _entries(found)
            if part not in entries:
                there = ", ".join(map(repr, list(entries)[:_MAX_LISTED])) or "no entries"
                raise Unsupported(
                    f'in signature.json, the "key" {json.dumps(key)} does not exist: {place(file, key[:depth])} '
                    f"holds a {type(found).__name__} with {there}"
                )
            found = entries[part]
        self._used.append(found)
        return found


def with_parameters(model: Any) -> list[Any]:
    """A model and its parameters, which include the estimators inside it."""
    found = [model, *model.get_params().values()] if hasattr(model, "get_params") else [model]
    frozen = [one.estimator for one in found if type(one).__name__ == "FrozenEstimator"]  # these hide their parameters
    return found + [part for one in frozen for part in with_parameters(one)]


def _parameters(model: Any) -> dict[str, Any]:
    return dict(getattr(model, "get_params", dict)())


def _added_attributes(model: Any) -> list[str]:
    """The attributes that a program has added to an estimator: those that the source of its classes never mentions."""
    known = {*_parameters(model), *_SET_BY_VALIDATION}
    for kind in type(model).__mro__:
        known |= _words_of(kind)
    return [name for name in getattr(model, "__dict__", ()) if name not in known and not name.startswith("_")]


@functools.cache
def _words_of(kind: type) -> set[str]:
    with suppress(OSError, TypeError):  # a class without its source
        return set(re.findall(r"\w+", inspect.getsource(kind)))
    return set()


def _advice(file: str, estimators: dict[Key, Any]) -> str:
    """The end of a message, with a description for a file that holds these estimators."""
    if not estimators:
        return ""
    models = [key for key, one in estimators.items() if hasattr(one, "predict")] or list(estimators)
    example: dict[str, Any] = {"model": file, "key": models[0]}
    for key, one in estimators.items():
        if key in models or not _is_fitted_transformer(one) or hasattr(one, "classes_"):
            continue
        example.setdefault("steps", []).append({"file": file, "key": key})
    contents = [f"{json.dumps(key)} ({type(one).__name__})" for key, one in estimators.items()]
    return (
        f'. The file contains {", ".join(contents[:_MAX_LISTED])}. In signature.json, state the model\'s "key", the '
        f'"steps" before it in their order, and any encoded "labels", for example: {json.dumps(example)}'
    )


def _estimators(content: Any, key: Key = ()) -> Iterator[tuple[Key, Any]]:
    if _is_estimator(content):
        yield key, content
    elif len(key) < _MAX_DEPTH:
        for part, inner in _entries(content).items():
            yield from _estimators(inner, (*key, part if isinstance(part, int) else str(part)))


def _entries(content: Any) -> Mapping[Any, Any]:
    if isinstance(content, list | tuple):
        return dict(enumerate(content))
    return content if isinstance(content, Mapping) else {}


def _is_estimator(value: Any) -> bool:
    if isinstance(value, type):
        return False
    return (hasattr(value, "get_params") and hasattr(value, "fit")) or type(value).__name__ == "Booster"


def _is_fitted_transformer(value: Any) -> bool:
    if not (_is_estimator(value) and hasattr(value, "transform")):
        return False
    try:
        check_is_fitted(value)
    except NotFittedError:
        return False
    return True


def _encodes(transformer: Any, labels: Sequence[Any]) -> bool:
    return type(transformer).__name__ == "LabelEncoder" and list(transformer.classes_) == list(labels)

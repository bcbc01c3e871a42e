"""The observer's second phase, which runs in the training's sandbox after the user's program has ended.

The argument is the folder of the notes that the first phase took about the program. This program compares the notes
with the registered data, and writes a description of each saved model into the model's folder.
"""

from __future__ import annotations

import dataclasses
import hashlib
import json
import os
import pickle
import sys
import warnings
from collections.abc import Iterator
from pathlib import Path
from typing import Any, TypeVar

from polyshare.toolkit.observer import failures
from polyshare.toolkit.observer.notes import RESTORED_SINCE, Notes, SavedModel, SaveLocation, Transformer, stamp

FOLDER = "polyshare-observed"  # as in polyshare.runner.translation.observed
Saved = TypeVar("Saved", SavedModel, Transformer)


def main(notes_folder: Path, model_folder: Path) -> None:
    notes = _read(notes_folder)
    failures.found.update(notes.failures)
    files = _Files(model_folder)
    models = _ranked([moved for model in notes.models for moved in files.moved(model)], model_folder)
    out = model_folder / FOLDER
    if not models:
        (out / "models.json").unlink(missing_ok=True)  # copied with a base model, and so about another training
        return
    from polyshare.toolkit.observer.check import live  # late: these load Arrow
    from polyshare.toolkit.observer.check.description import Describer

    notes.transformers = [
        next(files.moved(transformer), dataclasses.replace(transformer, place=None))
        for transformer in notes.transformers
    ]
    os.chdir(model_folder)  # the paths of the saved objects are now relative to this folder
    describer = Describer(notes)
    out.mkdir(exist_ok=True)
    origins = [model.received.origin for model in models]
    entries = [_entry(model, describer.describe(model), origins.index(model.received.origin), out) for model in models]
    document = {"models": entries, "failures": sorted(failures.found)}
    (out / "models.json").write_text(json.dumps(document, ensure_ascii=False, allow_nan=False), "utf-8")
    live.write_errors(failures.found)


def _read(folder: Path) -> Notes:
    """The notes of all processes."""
    notes = Notes()
    for path in sorted(folder.glob("*.notes")):
        for name, items in vars(pickle.loads(path.read_bytes())).items():  # noqa: S301
            getattr(notes, name).extend(items)
    return notes


class _Files:
    """Finds saved objects in the model's folder, even if their files were moved or copied there."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._stamps = {path.relative_to(folder): stamp(path) for path in sorted(folder.rglob("*"))}

    def moved(self, saved: Saved) -> Iterator[Saved]:
        """Yield a copy of a saved object's notes for each of its files in this folder, with the relative path."""
        if place := saved.place:
            for path in self._paths(place):
                yield dataclasses.replace(saved, place=dataclasses.replace(place, path=path))

    def _paths(self, place: SaveLocation) -> list[Path]:
        if place.stamp:
            return [path for path, own in self._stamps.items() if own == place.stamp]
        roots = [root for root in (self._folder, Path(os.environ["SM_MODULE_DIR"])) if place.path.is_relative_to(root)]
        return [path for path in map(place.path.relative_to, roots) if (self._folder / path).exists()]


def _ranked(models: list[SavedModel], folder: Path) -> list[SavedModel]:
    """The newest model at each location, sorted so that the default model comes first.

    Inside one file, a model that the program evaluates comes before the others.
    """
    newest = {(model.place.path, model.place.key): model for model in sorted(models, key=lambda model: model.order)}
    saved_at = {model.place.path: model.order for model in sorted(newest.values(), key=lambda model: model.order)}

    def tie_break(path: Path) -> int:
        """A sort key that prefers the smallest of the files with the same weights.

        Files that were restored for a resumed training have no noted order, so the newest of these wins.
        """
        if saved_at[path]:
            return (folder / path).stat().st_size if (folder / path).is_file() else 0
        return -(folder / path).stat().st_mtime_ns if RESTORED_SINCE in os.environ else 0

    def rank(model: SavedModel) -> tuple[Any, ...]:
        preference = not model.is_best, not model.is_named_best, -saved_at[model.place.path]
        place = tie_break(model.place.path), model.place.path
        return bool(model.problem), preference, not model.blueprint, place, not model.received.evaluation

    return sorted(newest.values(), key=rank)


def _entry(model: SavedModel, described: dict[str, Any], origin: int, out: Path) -> dict[str, Any]:
    signature = {"model": model.place.path.as_posix(), **model.signature, **described["signature"]}
    if model.place.key:
        signature["key"] = list(model.place.key)
    if model.blueprint:
        name = f"module-{hashlib.sha256(model.blueprint).hexdigest()[:8]}.json"
        (out / name).write_bytes(model.blueprint)
        signature["skeleton"] = f"{FOLDER}/{name}"
    marks = {"best": model.is_best, "named_best": model.is_named_best, "origin": origin}
    return {**described, **marks, "signature": signature, "problem": model.problem}


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    main(Path(sys.argv[1]), Path(os.environ["SM_MODEL_DIR"]))
    for failure, message in sorted(failures.found.items()):
        print(f"polyshare: in the observer, {failure}: {message}")  # only the readers of the data get the log

"""Repositories of the Hugging Face Hub: their commit, their name in a registry, and their formats of weights."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection
from pathlib import PurePosixPath
from typing import Any

from polyshare.api import Listed
from polyshare.transport.progress import Progress

_FORMATS = ("safetensors", "bin", "pt", "pth", "ckpt", "h5", "msgpack", "ot")  # the preferred one first
_WEIGHTS = re.compile(rf"(.+?)(?:-\d+-of-\d+)?\.({'|'.join(_FORMATS)})(?:\.index(\.\w+)?\.json)?")
_EXPORTS = re.compile(
    r"\.(onnx([._]data(_\d+)?)?|tflite|gguf|mlmodel)$|\.(mlpackage|mlmodelc)/"
    r"|(^|/)(openvino_[^/]*\.(bin|xml)|consolidated[^/]*\.(pth|safetensors(\.index\.json)?))$"
)


def is_repository(source: object) -> bool:
    return isinstance(source, str) and source.startswith("hf://") and not source.startswith("hf://buckets/")


def pinned(url: str) -> tuple[str, dict[str, Any]]:
    """The URL at its current commit, and that commit and the licence as metadata."""
    from huggingface_hub import HfApi, HfFileSystem

    place: Any = HfFileSystem().resolve_path(url)
    about: Any = HfApi().repo_info(place.repo_id, repo_type=place.repo_type, revision=place.revision, timeout=60)
    licence = ", ".join(tag.removeprefix("license:") for tag in about.tags or [] if tag.startswith("license:"))
    kind = "" if place.repo_type == "model" else f"{place.repo_type}s/"
    fields = {"origin_commit": about.sha, **({"licence": licence} if licence else {})}
    return f"hf://{kind}{place.repo_id}@{about.sha}/{place.path_in_repo}", fields


def default_name(url: str, versions: Callable[[str], list[Listed]], progress: Progress) -> str | None:
    """The repository's name; with its owner's if the newest version of that name has another origin."""
    path = _path(url)
    parts = re.sub("^(datasets|spaces)/", "", path).split("/")
    for wanted in (parts[:2][-1], "-".join(parts)):
        name = re.sub("[^a-z0-9._-]+", "-", wanted)[:64].strip("._-") or "unnamed"
        newest = next((one for one in versions(name) if one.version is not None), None)
        if newest is None or _path(str(newest.fields.get("origin"))) == path:
            return name
        progress.note(f"{newest.organisation}/{name} has another origin; to add a version to it, use --name {name}")
    return None


def other_formats(paths: Collection[str]) -> list[str]:
    """The files that repeat a model's weights in another format. Files of unknown purpose are not among them."""
    exports = set(filter(_EXPORTS.search, paths))
    weights: dict[str, tuple[PurePosixPath, int]] = {}
    best: dict[PurePosixPath, int] = {}
    for path in paths:
        if path not in exports and (found := _WEIGHTS.fullmatch(path)):
            model = PurePosixPath(re.sub("(pytorch|tf|flax|rust)_(?=model[^/]*$)", "", found[1]) + (found[3] or ""))
            rank = _FORMATS.index(found[2])
            weights[path] = model, rank
            if not path.endswith(".json"):
                best[model] = min(rank, best.get(model, rank))
    exported = {model.parent for model in best if model.name in ("model", "diffusion_model")}
    copies = [path for path, (model, rank) in weights.items() if rank > best.get(model, rank)]
    return sorted(copies + [path for path in exports if exported.intersection(PurePosixPath(path).parents)])


def _path(url: str) -> str:
    """A URL without its revision and hash. The Hub ignores the case of names."""
    return re.sub("^hf://(models/)?|@(refs/(pr|convert)/)?[^/]+|#.*", "", url).strip("/").lower()

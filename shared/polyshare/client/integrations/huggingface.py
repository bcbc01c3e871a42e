"""Supports the registration of hf:// URLs: finds a repository's commit, its default name, and duplicate weights."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import PurePosixPath
from typing import TYPE_CHECKING, Any

from polyshare.core.api import Listed
from polyshare.core.disk.progress import Progress
from polyshare.errors import Forbidden, NotFound, PolyshareError, Unauthenticated

if TYPE_CHECKING:
    from huggingface_hub.errors import HfHubHTTPError

_LOG_IN = "set HF_TOKEN to a token with read access, or run `hf auth login`"
_FORMATS = ("safetensors", "bin", "pt", "pth", "ckpt", "h5", "msgpack", "ot")  # the preferred one first
_WEIGHTS = re.compile(rf"(.+?)(?:-\d+-of-\d+)?\.({'|'.join(_FORMATS)})(?:\.index(\.\w+)?\.json)?")
_EXPORTS = re.compile(
    r"\.(onnx([._]data(_\d+)?)?|tflite|gguf|mlmodel)$|\.(mlpackage|mlmodelc)/"
    r"|(^|/)(openvino_[^/]*\.(bin|xml)|consolidated[^/]*\.(pth|safetensors(\.index\.json)?))$"
)


def is_repository(source: object) -> bool:
    return isinstance(source, str) and source.startswith("hf://") and not source.startswith("hf://buckets/")


def pinned(url: str) -> tuple[str, dict[str, Any]]:
    """The URL with its current commit, and metadata with that commit and the licence. Call it inside `refusals`."""
    # Late, because huggingface_hub is optional.
    from huggingface_hub import HfApi, HfFileSystem

    files = HfFileSystem(skip_instance_cache=True)  # a shared one would remember a refusal after a login
    place: Any = files.resolve_path(url)
    about: Any = HfApi().repo_info(place.repo_id, repo_type=place.repo_type, revision=place.revision, timeout=60)
    licence = ", ".join(tag.removeprefix("license:") for tag in about.tags or [] if tag.startswith("license:"))
    kind = "" if place.repo_type == "model" else f"{place.repo_type}s/"
    fields = {"origin_commit": about.sha, **({"licence": licence} if licence else {})}
    return f"hf://{kind}{place.repo_id}@{about.sha}/{place.path_in_repo}", fields


@contextmanager
def refusals(url: str) -> Iterator[None]:
    """Translate the Hub's permanent refusals to errors with advice. Other failures pass unchanged."""
    from huggingface_hub.errors import HfHubHTTPError

    try:
        yield
    except (HfHubHTTPError, FileNotFoundError) as error:
        cause = error.__cause__ if isinstance(error, FileNotFoundError) else error  # HfFileSystem wraps some
        refusal = _refusal(url, cause) if isinstance(cause, HfHubHTTPError) else None
        if refusal is None:
            raise
        raise refusal from error


def default_name(url: str, versions: Callable[[str], list[Listed]], progress: Progress) -> str | None:
    """The asset name for a repository: its own name, or else that name with its owner as a prefix.

    A name is skipped if its newest version has another origin. Returns None if both names are skipped.
    """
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


def _refusal(url: str, error: HfHubHTTPError) -> PolyshareError | None:
    """The error for a permanent refusal; None for any other failure."""
    from huggingface_hub import constants, errors

    status = error.response.status_code
    reason = f" (the Hub's reason: {error.server_message[:300]})" if error.server_message else ""
    if isinstance(error, errors.GatedRepoError):
        page = f"{constants.ENDPOINT}/{_repository(url)}"
        return Forbidden(f"{url} is gated: accept its terms at {page}, then {_LOG_IN}{reason}")
    if isinstance(error, errors.DisabledRepoError):
        return Forbidden(f"{url} is disabled on the Hub: ask its owner, or import another repository")
    if isinstance(error, errors.RevisionNotFoundError):
        return NotFound(f"the revision of {url} does not exist: write a branch, a tag or a commit after the @{reason}")
    if isinstance(error, errors.RepositoryNotFoundError):
        return NotFound(f"{url} does not exist or is private: check its name; if it is private, {_LOG_IN}")
    if status == HTTPStatus.UNAUTHORIZED:
        return Unauthenticated(f"the Hub needs a valid token for {url}: {_LOG_IN}{reason}")
    if status == HTTPStatus.FORBIDDEN:
        return Forbidden(f"the Hub denies access to {url}: check the permissions of your token{reason}")
    if status in (HTTPStatus.NOT_FOUND, HTTPStatus.GONE):
        return NotFound(f"there is nothing at {url}{reason}")
    return None


def _repository(url: str) -> str:
    """The path of a repository's page on the Hub, such as org/name or datasets/org/name."""
    parts = _path(url).split("/")
    count = 3 if parts[0] in ("datasets", "spaces") else 2
    return "/".join(parts[:count])


def _path(url: str) -> str:
    """A URL without its revision and hash. The Hub ignores the case of names."""
    return re.sub("^hf://(models/)?|@(refs/(pr|convert)/)?[^/]+|#.*", "", url).strip("/").lower()

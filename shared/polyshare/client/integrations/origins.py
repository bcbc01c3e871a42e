"""Downloads the files that a user registers by URL: from the Hugging Face Hub, a bucket, MLflow or a web server."""

from __future__ import annotations

import re
import tempfile
import unicodedata
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from os import PathLike
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit, urlunsplit

import httpx

from polyshare.client.integrations import huggingface as hub
from polyshare.client.registration.origin import SourcedFiles
from polyshare.core.advice.installing import install_extra
from polyshare.core.disk.hashing import sha256_files
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.manifest import check_path, is_own
from polyshare.core.domain.selection import Selection
from polyshare.core.domain.sizes import show_bytes
from polyshare.core.transport import tls
from polyshare.errors import Forbidden, Invalid, Misconfigured, Mismatch, NotFound, PolyshareError, Unavailable


@contextmanager
def local(
    source: str | PathLike[str], progress: Progress, selection: Selection | None = None, *, all_formats: bool = True
) -> Iterator[SourcedFiles]:
    """Yield the files at a path or a URL as local files. Downloaded files are deleted at the end of the block.

    A URL that fsspec supports is downloaded first. `#sha256=<hex>` at its end is checked. mlflow://NAME/VERSION is a
    model version of an MLflow registry. Without `all_formats`, the Hub's weights come in one format.
    """
    if not isinstance(source, str) or "://" not in source:
        yield SourcedFiles(Path(source))
        return
    url, _, sha256 = source.partition("#sha256=")
    if url.startswith("http://") and not sha256:
        raise Invalid(f"anyone on the way can change {url}: add its hash, #sha256=<hex>")
    with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
        if source.startswith("mlflow://"):
            from polyshare.client.integrations.mlflow import origin as mlflow_registry  # late: MLflow is optional

            yield SourcedFiles(*mlflow_registry.download(source, Path(folder)))
            return
        found, fields = _download(url, Path(folder), progress, selection or Selection(), all_formats)
        if sha256 and (not found.is_file() or next(sha256_files([found])).hex() != sha256.lower()):
            raise Mismatch(f"{url} is not a file with SHA-256 {sha256}")
        choose_name = partial(hub.default_name, source, progress=progress) if hub.is_repository(source) else None
        yield SourcedFiles(found, {"origin": _public(source), **fields}, choose_name)


def _public(source: str) -> str:
    """A URL without passwords and signatures, which metadata would show to every reader."""
    parts = urlsplit(source)
    query = "" if re.search("(?i)(signature|sig|token|credential|key|password)=", parts.query) else parts.query
    return urlunsplit(parts._replace(netloc=parts.netloc.rpartition("@")[2], query=query))


def _get(url: str, folder: Path, progress: Progress) -> Path:
    """Download one file. From HTTPS, no redirect leads to HTTP."""

    def check(request: httpx.Request) -> None:
        if url.startswith("https://") and request.url.scheme != "https":
            raise Invalid(f"{url} leads to {request.url.host} without HTTPS: download it yourself")

    name = unquote(urlsplit(url).path).rpartition("/")[2]
    target = folder / check_path(unicodedata.normalize("NFC", name) if name and not name.startswith(".") else "file")
    hooks = {"request": [check]}
    try:
        with (
            httpx.Client(follow_redirects=True, timeout=60, event_hooks=hooks, verify=tls.trusting()) as client,
            client.stream("GET", url) as answer,
            target.open("wb") as file,
        ):
            if answer.status_code in (404, 410):
                raise NotFound(f"there is nothing at {url}")
            if answer.status_code in (401, 403):
                raise _denied(url, answer.headers.get("x-error-code"))
            answer.raise_for_status()
            progress.begin("downloading", int(answer.headers.get("content-length", 0)))
            for piece in answer.iter_bytes():
                file.write(piece)
                progress.advance(len(piece))
            progress.end()
    except (httpx.HTTPError, httpx.InvalidURL) as error:
        raise Unavailable(f"{url}: {error}") from error
    return target


def _denied(url: str, code: str | None) -> Forbidden:
    """The error for a URL that needs credentials. `code` is the Hub's name for the reason."""
    if code == "GatedRepo":
        return Forbidden(
            f"{_public(url)} is gated: accept the repository's terms, set HF_TOKEN, and import hf://ORG/NAME/FILE"
        )
    return Forbidden(
        f"access to {_public(url)} is denied: download the file yourself, or, for a file on the Hugging Face Hub, "
        "set HF_TOKEN and import hf://ORG/NAME/FILE"
    )


def _download(
    url: str, folder: Path, progress: Progress, selection: Selection, all_formats: bool
) -> tuple[Path, dict[str, Any]]:
    if url.startswith(("https://", "http://")):
        return _get(url, folder, progress), {}
    from fsspec.core import url_to_fs  # late: fsspec is optional

    try:
        is_hub = hub.is_repository(url)
        with hub.refusals(url) if url.startswith("hf://") else nullcontext():
            pinned, fields = hub.pinned(url) if is_hub else (url, {})
            files, root = url_to_fs(pinned)
            return _copy(files, root, folder, progress, selection, all_formats or not is_hub), fields
    except PolyshareError:
        raise
    except FileNotFoundError as error:
        raise NotFound(f"there is nothing at {url}" + (f": {error.__cause__}" if error.__cause__ else "")) from error
    except PermissionError as error:
        raise Forbidden(f"access to {url} is denied: check your credentials ({error})") from error
    except ValueError as error:
        raise Invalid(f"{url}: {error}") from error
    except ImportError as error:
        advice = f": {install_extra('files')}" if error.name == "huggingface_hub" else ""
        raise Misconfigured(f"{url}: {error}{advice}") from error
    except Exception as error:  # each file system has its own exceptions
        raise Unavailable(f"{url}: {error}") from error


def _copy(files: Any, root: str, folder: Path, progress: Progress, selection: Selection, all_formats: bool) -> Path:
    """Download a file, or the files of a folder. Those that are not selected stay empty, for `scan` to report."""
    found = files.find(root, detail=True)
    if not found:
        raise FileNotFoundError(root)
    if not all_formats and (copies := hub.other_formats(found)):
        size = sum(found.pop(path)["size"] or 0 for path in copies)
        names = ", ".join(path.removeprefix(f"{root}/") for path in copies[:20]) + ", …" * (len(copies) > 20)
        progress.note(f"left out {show_bytes(size)} of weights in other formats (--all-formats keeps them): {names}")
    progress.begin("downloading", sum(about["size"] or 0 for about in found.values()))
    for path, about in found.items():
        name = path.rpartition("/")[2] if path == root else path.removeprefix(root).lstrip("/")
        name = unicodedata.normalize("NFC", name)
        if path == root or (selection.takes(name) and not is_own(name.partition("/")[0])):
            target = folder / check_path(name)
            target.parent.mkdir(parents=True, exist_ok=True)
            files.get_file(path, str(target))
        else:
            with suppress(Invalid):
                (folder / check_path(name)).parent.mkdir(parents=True, exist_ok=True)
                (folder / name).touch()
        progress.advance(about["size"] or 0)
    progress.end()
    return target if list(found) == [root] else folder

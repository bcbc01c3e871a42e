"""The locks and programs of pinned `uv:` environments, also of those that this release no longer uses.

They come from this release, from `released.json.xz`, or from the cache's folder `sources`. Each is checked against its
digest. tools/keep_release.py writes the archive.
"""

from __future__ import annotations

import json
import lzma
import re
import tempfile
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path

from polyshare.core.domain.manifest import check_path
from polyshare.errors import Invalid, Mismatch, NotFound
from polyshare.runner.sandbox.definitions import (
    LOCK,
    NAME,
    covered_files,
    environment_folder,
    files_digest,
    pin_environment,
)
from polyshare.runner.sandbox.installer import make_readable
from polyshare.runner.sandbox.supervision import scratch

FOLDER = "sources"
RELEASED = Path(__file__).with_name("released.json")  # the environments of each release, by its version
ARCHIVE = RELEASED.with_suffix(".json.xz")  # all files' texts, and for each environment the index of each of its files
_PINNED = re.compile(rf"uv:({NAME.pattern})@sha256:([0-9a-f]{{64}})")

Files = Mapping[str, str]  # texts by path


def releases_with(reference: str) -> list[str]:
    """The versions of the releases that have this pinned `uv:` environment."""
    released = json.loads(RELEASED.read_bytes())
    return [version for version, references in released.items() if reference in references]


def shipped_definition(reference: str) -> Files | None:
    """The files of an environment of this release or an earlier one."""
    if not _PINNED.fullmatch(reference):
        return None
    with suppress(NotFound):
        return read_definition(environment_folder(_parts(pin_environment(reference))[0]))
    if not releases_with(reference):
        return None
    archive = json.loads(lzma.decompress(ARCHIVE.read_bytes()))
    return {path: archive["texts"][number] for path, number in archive["environments"][reference].items()}


def library_of(release: str, packages: Iterable[str]) -> Files:
    """The files of some packages of the library, as a release had them in its environment `uv:torch`."""
    references = json.loads(RELEASED.read_bytes())[release]
    files = shipped_definition(next(reference for reference in references if reference.startswith("uv:torch@"))) or {}
    starts = tuple(package.replace(".", "/") + end for package in packages for end in ("/", ".py"))
    return {path: text for path, text in files.items() if path.startswith(starts)}


def find_definition(cache: Path, reference: str) -> Path | None:
    """Returns the cache's folder with an environment's files, or None if they are unknown.

    If a release has the environment, its files are first written there.
    """
    folder = definition_folder(cache, reference)
    if _is_intact(folder, reference):
        return folder
    files = shipped_definition(reference)
    return keep(cache, reference, files) if files else None


def keep(cache: Path, reference: str, files: Files) -> Path:
    """Write an environment's files to the cache. Raises Mismatch unless they have its digest."""
    check(reference, files)
    kept = definition_folder(cache, reference)
    if kept.exists() and not _is_intact(kept, reference):
        scratch.remove_scratch(kept)
    kept.parent.mkdir(parents=True, exist_ok=True)
    copy = Path(tempfile.mkdtemp(prefix=".new-", dir=kept.parent))
    write(files, copy)
    try:
        copy.rename(kept)
    except OSError:  # another process was first
        scratch.remove_scratch(copy)
    return kept


def has_unreleased(cache: Path) -> bool:
    """Whether the cache has the files of an environment that no release contains."""
    releases = json.loads(RELEASED.read_bytes()).values()
    released = {definition_folder(cache, reference) for references in releases for reference in references}
    return not released.issuperset((cache / FOLDER).glob("[!.]*"))


def check(reference: str, files: Files) -> None:
    """Raises Mismatch unless these are exactly the files of a pinned environment."""
    if _digest(files) != _parts(reference)[1]:
        raise Mismatch(f"the files of {reference} don't have its digest")
    for path in {*files, LOCK}:
        is_program = path.endswith(".py") and ("/" not in path or path.startswith("polyshare/"))
        if path not in files or not (is_program or path == LOCK):
            raise Mismatch(f"{reference} is no environment: it must consist of {LOCK} and Python programs")
        check_path(path)


def read_definition(folder: Path) -> Files:
    return {path: data.decode() for path, data in covered_files(folder)}


def write(files: Files, folder: Path) -> None:
    for path, text in files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_bytes(text.encode())
    make_readable(folder)


def definition_folder(cache: Path, reference: str) -> Path:
    name, digest = _parts(reference)
    return cache / FOLDER / f"{name}-{digest[:32]}"


def _is_intact(folder: Path, reference: str) -> bool:
    return (folder / LOCK).is_file() and files_digest(covered_files(folder)).hex() == _parts(reference)[1]


def _digest(files: Files) -> str:
    return files_digest((path, files[path].encode()) for path in sorted(files)).hex()


def _parts(reference: str) -> tuple[str, str]:
    """The name and the digest."""
    pinned = _PINNED.fullmatch(reference)
    if pinned is None:
        raise Invalid(f"{reference[:200]!r} is not pinned by its digest: resolve it first")
    return pinned[1], pinned[2]

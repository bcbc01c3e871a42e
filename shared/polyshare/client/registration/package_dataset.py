"""Registers a job's resolved requirements as a dataset: a lock file, and the wheels that its environment lacks."""

from __future__ import annotations

import os
import re
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import msgspec

from polyshare.client.calls import queries
from polyshare.client.calls.cache import Cache
from polyshare.client.calls.connection import Connection
from polyshare.client.packages import wheels
from polyshare.client.packages.resolve import Resolver, Unresolvable, for_gpus
from polyshare.client.registration.folders import add_dataset
from polyshare.client.registration.origin import SourcedFiles
from polyshare.client.registration.request import Details
from polyshare.core.api import AssetDocument, Environment
from polyshare.core.disk.folder import hash_sources, manifest_of
from polyshare.core.disk.folder_cache import FolderCache
from polyshare.core.disk.progress import Progress, Silent
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.requirements import Lock
from polyshare.core.domain.selection import Selection
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Mismatch, NotFound
from polyshare.runner.jobs import LOCK

_FROM_AN_INDEX = re.compile(r"(?!.*\.whl)\w[^/\\@$]*|(-i|--(extra-)?index-url)[ =]+https://[^$]*")


def register_packages(
    connection: Connection,
    lines: Sequence[str],
    image: str,
    *,
    organisation: str | None = None,
    visibility: Visibility = Visibility.PRIVATE,
    base: Path = Path(),
    gpus: int | None = None,
    document_of: Callable[[str], AssetDocument] | None = None,
    progress: Progress | None = None,
) -> str | None:
    """The id of a dataset with these requirements for `image`, or None if the environment meets them all.

    An equal dataset is reused. Paths in `lines` are relative to `base`. Raises Unresolvable.
    """
    progress, organisation = progress or Silent(), organisation or connection.profile.organisation
    document_of = document_of or partial(queries.document, connection)
    environment = for_gpus(_environment(connection, image), gpus)
    with tempfile.TemporaryDirectory(prefix="polyshare-") as name:
        folder = Path(name, "packages")
        packed = build_packages(lines, environment, base, folder, progress)
        if not packed:
            return None
        description = f"packages for {image.partition('@')[0]}: " + ", ".join(f"{w.name} {w.version}" for w in packed)
        progress.note(description)
        manifest = manifest_of(hash_sources(folder, Silent()))

        def is_equal(asset: str) -> bool:
            content = document_of(asset).content
            return content is not None and content.root == manifest.content_root.hex()

        sha256 = next(entry.digest.sha256.hex() for entry in manifest.entries if entry.path == LOCK)
        for one in queries.assets(connection, kind="dataset", organisation=organisation, sha256=sha256).assets:
            is_usable = one.state == "registered" and not one.revoked and not one.erased
            if is_usable and one.visibility == visibility and is_equal(one.id):
                return one.id
        details = Details(
            organisation=organisation, metadata={"description": description[:1000]}, visibility=visibility
        )
        added = add_dataset(connection, SourcedFiles(folder), details, Selection(), progress)
        if not is_equal(added.id):
            raise Mismatch(f"the registry has other packages under {added.id} than it received")
        return added.id


def build_packages(
    lines: Sequence[str], environment: Environment, base: Path, folder: Path, progress: Progress
) -> tuple[Wheel, ...]:
    """Make a new folder with the wheels that the environment lacks, and their lock. Raises Unresolvable."""

    def build(target: Path) -> None:
        _resolve(lines, environment, base, target, progress)

    key, files = _cache_key(lines, environment, base), Cache.of_user()
    if key is None:
        folder.mkdir()
        build(folder)
    else:
        FolderCache(files.folder.with_name("packages"), files.limit).fill(key, folder, build)
    return decoding.decode((folder / LOCK).read_bytes(), Lock).wheels


def _cache_key(lines: Sequence[str], environment: Environment, base: Path) -> object | None:
    """The key under which a resolution is cached: its inputs, and the date, because an index gets new versions.

    Returns None if the resolution also depends on local files.
    """
    variables = sorted(item for item in os.environ.items() if item[0].startswith("UV_"))
    if not all(map(_FROM_AN_INDEX.fullmatch, lines)) or "UV_FIND_LINKS" in os.environ:
        return None
    settings = [file.read_bytes().hex() for file in (base / "uv.toml", base / "pyproject.toml") if file.is_file()]
    return list(lines), msgspec.to_builtins(environment), variables, settings, time.strftime("%Y-%m-%d")


def _resolve(lines: Sequence[str], environment: Environment, base: Path, folder: Path, progress: Progress) -> None:
    with tempfile.TemporaryDirectory(prefix="polyshare-") as name:
        installed = Path(name, "installed")
        provided = Resolver(lines, environment, base, Path(name)).install(installed, progress.note)
        with ThreadPoolExecutor(4) as pool:
            packed = tuple(pool.map(lambda info: wheels.pack(info, folder), sorted(installed.glob("*.dist-info"))))
    lock = Lock(environment.python.rpartition(".")[0], environment.platform.partition("-")[0], provided, packed)
    (folder / LOCK).write_bytes(msgspec.json.format(msgspec.json.encode(lock)))


def _environment(connection: Connection, image: str) -> Environment:
    if image.startswith("oci:"):
        raise Unresolvable("an oci: image must contain its packages: add them to it, or use a uv: environment")
    try:
        return queries.environment(connection, image)
    except NotFound as error:
        raise Unresolvable(error.message) from error

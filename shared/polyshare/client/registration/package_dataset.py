"""Registers resolved requirements as a dataset: a lock, and the wheels that the environment lacks."""

from __future__ import annotations

import tempfile
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import msgspec

from polyshare.api import AssetDocument, Environment
from polyshare.client import queries
from polyshare.client.connection import Connection
from polyshare.client.packages import wheels
from polyshare.client.packages.resolve import Resolver, Unresolvable
from polyshare.client.registration.folders import add_dataset
from polyshare.client.registration.origin import Origin
from polyshare.client.registration.request import Details
from polyshare.disk.folder import hash_sources, manifest_of
from polyshare.disk.progress import Progress, Silent
from polyshare.domain.assets import Visibility
from polyshare.domain.selection import Selection
from polyshare.errors import Mismatch, NotFound
from polyshare.jobs.launcher.install import LOCK
from polyshare.jobs.requirements import Lock
from polyshare.sandbox.run import Wheel


def register_packages(
    connection: Connection,
    lines: Sequence[str],
    image: str,
    *,
    organisation: str | None = None,
    visibility: Visibility = Visibility.PRIVATE,
    base: Path = Path(),
    document_of: Callable[[str], AssetDocument] | None = None,
    progress: Progress | None = None,
) -> str | None:
    """The id of a dataset with these requirements for `image`, or None if the environment meets them all.

    An equal dataset is reused. Paths in `lines` are relative to `base`. Raises Unresolvable.
    """
    progress, organisation = progress or Silent(), organisation or connection.profile.organisation
    document_of = document_of or partial(queries.document, connection)
    environment = _environment(connection, image)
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
        added = add_dataset(connection, Origin(folder), details, Selection(), progress)
        if not is_equal(added.id):
            raise Mismatch(f"the registry has other packages under {added.id} than it received")
        return added.id


def build_packages(
    lines: Sequence[str], environment: Environment, base: Path, folder: Path, progress: Progress
) -> tuple[Wheel, ...]:
    """Make a new folder with the wheels that the environment lacks, and their lock. Raises Unresolvable."""
    folder.mkdir()
    with tempfile.TemporaryDirectory(prefix="polyshare-") as name:
        installed = Path(name, "installed")
        provided = Resolver(lines, environment, base, Path(name)).install(installed, progress.note)
        with ThreadPoolExecutor(4) as pool:
            packed = tuple(pool.map(lambda info: wheels.pack(info, folder), sorted(installed.glob("*.dist-info"))))
    lock = Lock(environment.python.rpartition(".")[0], environment.platform.partition("-")[0], provided, packed)
    (folder / LOCK).write_bytes(msgspec.json.format(msgspec.json.encode(lock)))
    return packed


def _environment(connection: Connection, image: str) -> Environment:
    if image.startswith("oci:"):
        raise Unresolvable("an oci: image must contain its packages: add them to it, or use a uv: environment")
    try:
        return queries.environment(connection, image)
    except NotFound as error:
        if _describes_environments(connection):
            raise Unresolvable(error.message) from error
        raise Unresolvable("this registry can't install packages: upgrade it") from error


def _describes_environments(connection: Connection) -> bool:
    """A registry before format 3 lacks the route. It answers NotFound even for an environment of all releases."""
    try:
        queries.environment(connection, "uv:sklearn")
    except NotFound:
        return False
    return True

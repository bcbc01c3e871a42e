"""Checks whether a complete upload to the inbox can become a dataset, before a job reads its files.

A *source* is a folder or a single file in the inbox. Its *marker* is the object that completes the upload, such as
dataset.json.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.api import decode
from polyshare.core.domain import decoding
from polyshare.core.domain.assets import Kind, State, Visibility, check_name
from polyshare.core.domain.listing import Dropped
from polyshare.core.domain.manifest import Together, check_path
from polyshare.core.domain.portable_paths import portable_path
from polyshare.errors import Invalid, Mismatch, TooLarge
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import assets, inbox_drops
from polyshare.registry.context import Ports
from polyshare.registry.operations.inbox.earlier import EarlierVersion, inbox_caller
from polyshare.registry.operations.inbox.sources import LARGEST_DOCUMENT, MARKER, SUCCESS, Drop, SourceObjects
from polyshare.registry.operations.inbox.status import OUTCOMES
from polyshare.registry.operations.inbox.withdrawals import Limit, check_not_withdrawn, limit_of
from polyshare.registry.operations.registration.declare import check_metadata
from polyshare.registry.operations.registration.names import admit_version
from polyshare.registry.operations.registration.reserve import details_of, looks_like_an_id
from polyshare.registry.operations.storage.room import check_room
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.registry.ports import StoredObject

_MOST_LARGE = 100_000  # files of more than 1 MiB, which are not in packs: the job's result lists them
_LARGEST_COMMIT = 16 * 1024 * 1024  # bytes of a _committed_ file


@dataclass(frozen=True)
class Arrival:
    """A complete new source, and the name of its dataset."""

    marker: StoredObject
    objects: SourceObjects
    organisation: str
    name: str
    reserved: Asset | None  # the reserved dataset after which the folder is named
    now: float
    earlier: EarlierVersion | None = None

    def files(self) -> Iterator[Dropped]:
        """The files of its dataset, as the job needs them."""
        digest = self.announced.get("hash", "")  # of the only file
        for file in self.objects:
            is_unchanged = self.earlier is not None and self.earlier.has(file)
            yield msgspec.structs.replace(file, digest=digest, is_unchanged=is_unchanged)

    @cached_property
    def unchanged_size(self) -> int:
        """The bytes of the files that the earlier version has."""
        return sum(file.size for file in self.files() if file.is_unchanged)

    @property
    def announced(self) -> dict[str, Any]:
        """The size and the hash that the reservation announced."""
        return {} if self.reserved is None else details_of(self.reserved)


class _Commit(msgspec.Struct):
    removed: list[str] = []


def read_document(ports: Ports, objects: SourceObjects) -> bytes | None:
    """The bytes of a source's dataset.json, if it has one. Raises TooLarge."""
    return None if objects.document is None else ports.inbox().get(objects.document.key, limit=LARGEST_DOCUMENT)


def check(ports: Ports, arrival: Arrival, document: bytes | None) -> Drop:
    """Check an upload, and return the content of dataset.json, or its defaults. Raises the reason for a refusal."""
    objects = arrival.objects
    drop = Drop() if objects.document is None else _parse(objects.document, document)
    _check_names(arrival)
    _check_files(arrival)
    _check_commits(ports, objects)
    if arrival.reserved is None:
        with ports.catalogue.reading() as connection:
            admit(connection, arrival, drop)
            check_not_withdrawn(connection, arrival.marker, objects)
    elif drop.visibility == Visibility.PRIVATE:
        raise Invalid("an upload can't make a reserved dataset private: use polyshare visibility afterwards")
    _check_announced(arrival.announced, objects)
    _check_not_overwritten(ports, arrival)
    check_room(ports, arrival.organisation, objects.size - arrival.unchanged_size)
    return drop


def admit(connection: sa.Connection, arrival: Arrival, drop: Drop) -> Limit | None:
    """Check that the source can be the next version of its name. Returns the limit of its visibility, if any.

    Raises Invalid if it would be private without an admin's choice: only admins could read it, and not its uploader.
    """
    objects, organisation, name = arrival.objects, arrival.organisation, arrival.name
    caller = inbox_caller(organisation)
    visibility = admit_version(connection, caller, organisation, name, Kind.DATASET, drop.visibility, arrival.now)
    limit = limit_of(connection, organisation, name, visibility, objects)
    if limit is None and drop.visibility == Visibility.PRIVATE:
        raise Invalid(
            f"an upload can't make {organisation}/{name} private:"
            " use polyshare dataset add, or ask an admin to change its visibility"
        )
    if limit is None and visibility == Visibility.PRIVATE:
        raise Invalid(
            f"the last version of {organisation}/{name} is a user's private dataset:"
            f" set visibility in a folder's {MARKER}, or use polyshare dataset add"
        )
    if objects.is_single:  # lone.json is no new version of lone.csv
        named = assets.c.organisation == organisation, assets.c.name == name, inbox_drops.c.prefix != objects.source
        alive = assets.c.state != State.FAILED, assets.c.erased.is_(None)
        if other := connection.execute(OUTCOMES.where(*named, *alive).limit(1)).first():
            raise Invalid(
                f"the dataset {organisation}/{name} comes from {other.prefix}: rename this file,"
                f" or add a version through the folder {organisation}/{name}/"
            )
    return limit


def _check_names(arrival: Arrival) -> None:
    organisation, name = arrival.organisation, arrival.name
    file = arrival.marker.key.removeprefix(arrival.objects.folder)
    if arrival.objects.is_single and (not organisation or file == MARKER or looks_like_an_id(name)):
        raise Invalid(f"{file} can't be a dataset on its own: put it into a folder <organisation>/<name>/")
    check_name(organisation, "organisation")
    check_name(name)
    if arrival.reserved is None and looks_like_an_id(name):
        raise Invalid(f"{name} is not a reserved dataset of {organisation}: use a reserved id or another name")


def _check_files(arrival: Arrival) -> None:
    objects = arrival.objects
    if not objects.count:
        raise Invalid(f"{objects.source} has no files except {arrival.marker.key.removeprefix(objects.folder)}")
    if objects.large > _MOST_LARGE:
        raise TooLarge(f"{objects.source} has over {_MOST_LARGE:,} files of more than 1 MiB: put them into archives")
    together = Together()
    for item in objects:
        together.add(check_path(item.registered_path))
    together.check(item.registered_path for item in objects)


def _check_not_overwritten(ports: Ports, arrival: Arrival) -> None:
    """Raises Invalid if a file of the earlier version was overwritten after the marker was written.

    The file's content at the marker's time is gone, so the new version would lack the file.
    """
    if arrival.earlier is None or not arrival.objects.later:
        return
    later = {portable_path(file.path) for file in arrival.objects.later}
    if path := next((path for path in stored_paths(ports, arrival.earlier.id) if path in later), None):
        marker = arrival.marker.key.removeprefix(arrival.objects.folder)
        raise Invalid(f"{path} was overwritten after {marker} was written: upload {marker} again")


def _parse(marker: StoredObject, body: bytes | None) -> Drop:
    try:
        drop: Drop = decode(body or b"{}", Drop)
        check_metadata(drop.metadata)
    except Invalid as error:
        raise Invalid(f"{marker.key}: {error.message}") from error
    return drop


def _check_commits(ports: Ports, objects: SourceObjects) -> None:
    """Raises Invalid if Databricks has left files of failed or overwritten jobs in the folder: they have wrong rows."""
    if not objects.commits:
        return
    keys, removed = set(objects.commits), set[str]()
    failed = set[str]()  # ids of jobs
    for key in keys:
        folder, _, file = key.rpartition("/")
        if file.startswith("_committed_"):
            with suppress(msgspec.MsgspecError):
                listed = decoding.decode(ports.inbox().get(key, limit=_LARGEST_COMMIT), _Commit).removed
                removed.update(f"{folder}/{name}" for name in listed)
        elif f"{folder}/{file.replace('_started_', '_committed_')}" not in keys:
            failed.add(file.removeprefix("_started_"))
    for item in objects:
        if objects.folder + item.path in removed or item.path.partition("-tid-")[2].partition("-")[0] in failed:
            raise Invalid(f"{item.path} is from a failed or overwritten job: run VACUUM, and upload {SUCCESS} again")


def _check_announced(announced: dict[str, Any], objects: SourceObjects) -> None:
    """Raises Mismatch if the size or number of files differs from the announcement. The ingest compares the hash."""
    folder, size = objects.folder, objects.size
    if announced.get("size_bytes", size) != size:
        raise Mismatch(f"{folder} has {size} bytes, but {announced['size_bytes']} were announced: reserve another id")
    if "hash" in announced and objects.count != 1:
        raise Mismatch(f"{folder} has {objects.count} files, but the hash of one was announced: reserve another id")

"""`polyshare check`: compares each blob with its digest, and each asset with the journal and the ledger.

The registry can run meanwhile. Work goes in the order of keys and ids, so a later call can continue it.
"""

from __future__ import annotations

import uuid
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from functools import cache, partial
from typing import Any

import msgspec
import sqlalchemy as sa

from polyshare.core.disk.progress import Progress
from polyshare.core.domain.assets import UNACKNOWLEDGED, Caller, Role, State, reference_of
from polyshare.core.domain.trust_root import AssetState
from polyshare.errors import Erased, Invalid, Mismatch
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.tables import aliases, assets, files, writes
from polyshare.registry.catalogue.writes import WriteState
from polyshare.registry.context import Ports
from polyshare.registry.operations import journal
from polyshare.registry.operations.access import check_content
from polyshare.registry.operations.earlier.doubtful_imports import DoubtfulImport, doubtful_imports
from polyshare.registry.operations.earlier.left_reports import LeftReport, left_reports
from polyshare.registry.operations.governance.exposure import Exposure, exposures
from polyshare.registry.operations.reading.fetch_asset import document_of
from polyshare.registry.operations.recovery.suspect_answers import SuspectModel, suspects
from polyshare.registry.operations.retraining.stops import stopped_rules
from polyshare.registry.operations.rule import standing
from polyshare.registry.operations.uploads import damage
from polyshare.registry.operations.uploads.damage import Blob
from polyshare.verify.checks import CheckName, Outcome, Steps
from polyshare.verify.ledger import clone_code, read_trust_root

_THREADS = 4
_PAGE = 500  # rows
_REGISTERED = assets.c.record.is_not(None) & assets.c.state.not_in(UNACKNOWLEDGED)
_LIVE_FILES = sa.select(files).join(assets, assets.c.id == files.c.asset).where(_REGISTERED, assets.c.erased.is_(None))
# A revocation is intended, a wrong signature is its registrant's fault, and an ancestor gets a check of its own.
_NO_DAMAGE = (CheckName.REVOCATION, CheckName.SOURCES, CheckName.SIGNATURE, CheckName.LINEAGE)


class Damage(msgspec.Struct, frozen=True):
    """A problem. `subject` is an asset's name or id, or a part of a backup; `key` is that of the damaged blob."""

    subject: str
    problem: str
    key: str | None = None

    def __str__(self) -> str:
        return f"{self.subject}: {self.problem}"


class CheckTally(msgspec.Struct):
    """How far a check has come, and what it has found."""

    objects: int = 0
    bytes: int = 0
    assets: int = 0
    last_key: str = ""
    last_asset: str = ""
    damaged_keys: list[str] = []
    damaged_assets: list[str] = []
    # The rest needs attention, but is no damage.
    exposed: list[Exposure] = []
    left_reports: list[LeftReport] = []
    doubtful_imports: list[DoubtfulImport] = []
    suspect: list[SuspectModel] = []
    stopped_rules: dict[str, str] = {}  # the reason, by org/name@alias


def check_registry(
    ports: Ports, checked: CheckTally, progress: Progress, on_step: Callable[[], None] = lambda: None
) -> list[Damage]:
    """Continue a check to its end, and return all damage. Marks the damaged blobs, so that an upload repairs them.

    `checked` changes before each call of `on_step`. Raises Unavailable if store, database or ledger does not answer.
    """
    with ThreadPoolExecutor(_THREADS) as threads:
        try:
            found = _check_blobs(ports, checked, threads, progress, on_step)
            found += _check_assets(ports, checked, threads, on_step)
        finally:
            threads.shutdown(cancel_futures=True)
    checked.exposed = list(exposures(ports))
    checked.left_reports = left_reports(ports)
    checked.doubtful_imports = doubtful_imports(ports)
    checked.suspect = list(suspects(ports))
    checked.stopped_rules = stopped_rules(ports)
    return [*found, *_missing_records(ports)]


def _check_blobs(
    ports: Ports, checked: CheckTally, threads: ThreadPoolExecutor, progress: Progress, on_step: Callable[[], None]
) -> list[Damage]:
    def read(blob: Blob) -> str | None:
        return damage.read_damage(ports.store(), blob, lambda piece: progress.advance(len(piece)))

    def note(blob: Blob, problem: str | None) -> None:
        if problem:
            problems[blob.key] = problem
            damage.mark(ports, [blob.key])
        elif blob.key in marked:
            with ports.catalogue.transaction() as connection:
                damage.unmark(connection, blob.key)

    problems, marked = dict[str, str](), damage.marked_keys(ports)
    for key in checked.damaged_keys:  # found before an interruption, and perhaps repaired since
        for blob in _blobs(ports, files.c.key == key):
            note(blob, read(blob))
    progress.begin("checking", _bytes_after(ports, checked.last_key))
    while page := _blobs(ports, files.c.key > checked.last_key):
        for blob, problem in zip(page, threads.map(read, page), strict=True):
            note(blob, problem)
            checked.objects += 1
            checked.bytes += blob.digest.size
            checked.last_key, checked.damaged_keys = blob.key, list(problems)
            on_step()
    progress.end()
    return [one for key, problem in problems.items() for one in _referrers(ports, key, problem)]


def _blobs(ports: Ports, condition: sa.ColumnElement[bool]) -> list[Blob]:
    columns = files.c.key, files.c.digest, files.c.size, files.c.parts_root
    query = _LIVE_FILES.with_only_columns(*columns).where(condition).distinct().order_by(files.c.key).limit(_PAGE)
    with ports.catalogue.reading() as connection:
        return [Blob.of(row) for row in connection.execute(query).mappings()]


def _bytes_after(ports: Ports, key: str) -> int:
    blobs = _LIVE_FILES.with_only_columns(files.c.key, files.c.size).where(files.c.key > key).distinct().subquery()
    with ports.catalogue.reading() as connection:
        return int(connection.scalar(sa.select(sa.func.sum(blobs.c.size))) or 0)


def _referrers(ports: Ports, key: str, problem: str) -> list[Damage]:
    """The assets that have a damaged blob. One that was erased or repaired meanwhile no longer has it."""
    columns = assets.c.id, assets.c.organisation, assets.c.name, assets.c.version, damage.LABEL.label("file")
    query = _LIVE_FILES.with_only_columns(*columns).where(files.c.key == key).order_by(assets.c.id, files.c.path)
    with ports.catalogue.reading() as connection:
        return [Damage(reference_of(row), f"{row.file} {problem}", key) for row in connection.execute(query)]


def _check_assets(
    ports: Ports, checked: CheckTally, threads: ThreadPoolExecutor, on_step: Callable[[], None]
) -> list[Damage]:
    while page := _asset_ids(ports, checked.last_asset):
        for asset, found in zip(page, threads.map(partial(_asset_damage, ports), page), strict=True):
            if found:
                checked.damaged_assets.append(asset)
            checked.assets += 1
            checked.last_asset = asset
            on_step()
    # Check them again: a concurrent change can look like damage.
    return [one for asset in checked.damaged_assets for one in _asset_damage(ports, asset)]


def _asset_ids(ports: Ports, after: str) -> Sequence[str]:
    query = sa.select(assets.c.id).where(_REGISTERED, assets.c.id > after).order_by(assets.c.id).limit(_PAGE)
    with ports.catalogue.reading() as connection:
        return connection.scalars(query).all()


def _asset_damage(ports: Ports, asset_id: str) -> list[Damage]:
    with ports.catalogue.reading() as connection:
        asset = get_asset(connection, asset_id)
        keys = set(connection.scalars(sa.select(files.c.key).where(files.c.asset == asset_id)))
    read = cache(ports.ledger().asset)
    problems = [*_journal_problems(ports, asset, keys), *_ledger_problems(ports, asset, read)]
    if asset.erased is None:
        problems += _refuted_claims(ports, asset, read)
    return [Damage(reference_of(asset), problem) for problem in problems]


def _journal_problems(ports: Ports, asset: Asset, keys: set[str]) -> Iterator[str]:
    """Yield the differences between an asset and its journal.

    A rebuild or a restore would lose what the journal lacks.
    """
    try:
        entry = journal.read(ports, asset.id)
    except Mismatch:
        yield "its journal can't be read"
        return
    if entry is None:
        yield "the journal lacks it"
        return
    registration, changes = entry
    if asset.erased is not None or journal.is_erased(registration, changes):
        return
    if len(changes) < asset.journalled:
        yield f"the journal lacks {asset.journalled - len(changes)} of its {asset.journalled} changes"
        return
    sealed = {"record": asset.on_ledger[0].hex(), "salt": asset.sealed.salt.hex(), "metadata": asset.sealed.metadata}
    has_all_files = asset.state != State.PUBLISHING  # a result is in the catalogue first
    has_other_files = has_all_files and keys != {file["key"] for file in journal.live_files(registration, changes)}
    if has_other_files or any(registration.get(name) != value for name, value in sealed.items()):
        yield "the journal and the catalogue differ"


def _ledger_problems(ports: Ports, asset: Asset, read: Callable[[bytes], AssetState]) -> Iterator[str]:
    """What the ledger has lost, and revocations that the catalogue hides."""
    record, address = asset.on_ledger
    state = read(bytes.fromhex(address[2:]))
    definition = read_trust_root(ports.settings.trust_root).definitions[asset.kind.definition]
    if asset.anchored is not None and state.code != clone_code(definition, record):
        yield "the ledger lacks its record"
        return
    if asset.result_anchored is not None and not any(state.result):
        yield "the ledger lacks its result"
    if asset.revocation_anchored is not None and not any(state.revocation):
        yield "the ledger lacks its revocation"
    if asset.revoked is None and any(state.revocation):
        yield "it is revoked on the ledger, but not in the catalogue"


def _refuted_claims(ports: Ports, asset: Asset, read: Callable[[bytes], AssetState]) -> list[str]:
    """What `polyshare verify` would refute of the asset's document."""
    registrant = Caller(asset.owner, {asset.organisation: Role.ADMIN})
    try:
        with ports.catalogue.reading() as connection:
            (current,) = standing(connection, registrant, [get_asset(connection, asset.id)])
            check_content(connection, current, asset.id, allow_revoked=True)
            document = document_of(connection, ports, registrant, current)
        steps = Steps(document, [], read_trust_root(ports.settings.trust_root))
    except Erased:  # with its model
        return []
    except (Invalid, msgspec.ValidationError) as error:
        return [f"its entry in the catalogue is malformed: {error}"]
    if steps.check_document():
        steps.check_ledger(read)
    return [one.detail for one in steps.checks if one.outcome == Outcome.REFUTED and one.name not in _NO_DAMAGE]


def _missing_records(ports: Ports) -> Iterator[Damage]:
    count, known, last = ports.ledger().record_count(), 0, ""
    while page := _asset_ids(ports, last):
        numbers = ports.ledger().numbers([uuid.UUID(asset).bytes for asset in page])
        known += sum(0 < number <= count for number in numbers)
        last = page[-1]
    for move, number in _numbered_moves(ports):
        known += 0 < number <= count
        if move.state == WriteState.DONE and not number:
            yield Damage(move.sealed["reference"], f"the ledger lacks its move {move.sealed['number']}")
    if known < count:
        yield Damage("the ledger", f"{count - known} of its {count} records belong to no known asset")


def _numbered_moves(ports: Ports) -> Iterator[tuple[sa.Row[Any], int]]:
    """The moves of aliases, each with its number on the ledger, or 0."""
    moves = sa.select(aliases.c.id, aliases.c.sealed, writes.c.state).join(writes, writes.c.asset == aliases.c.id)
    last = ""
    while True:
        with ports.catalogue.reading() as connection:
            page = connection.execute(moves.where(aliases.c.id > last).order_by(aliases.c.id).limit(_PAGE)).all()
        if not page:
            return
        yield from zip(page, ports.ledger().numbers([uuid.UUID(move.id).bytes for move in page]), strict=True)
        last = page[-1].id

"""Checks a backup as `polyshare check` checks a registry: on a temporary catalogue and a copy of its ledger."""

from __future__ import annotations

import shlex
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import cast

import msgspec

from polyshare.core.disk.progress import Progress
from polyshare.errors import Invalid, Misconfigured
from polyshare.registry.bootstrap import build
from polyshare.registry.context import Ports
from polyshare.registry.ledger import NodeFolder
from polyshare.registry.operations import CheckTally, Damage, check_registry, rebuild_from
from polyshare.registry.ports import Bucket, Store
from polyshare.registry.settings import Settings
from polyshare.stack.backup.folder import INDEX, LOCK, Backup, copy_damage
from polyshare.stack.backup.journal import gaps, read_document, read_entries
from polyshare.stack.backup.state import FILES
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import read_json
from polyshare.stack.ledger import node

LEDGER = "the ledger's copy"  # the subject of a `Damage` that makes a restore impossible
_EFFECTS = {  # of restoring without a file
    "catalogue.sqlite": "the catalogue is rebuilt, but the audit log, machines' tokens and webhooks are lost",
    "ledger/journal": "records since the ledger's last checkpoint are written again",
    "ledger/owner.key": "the ledger's writers can't be changed",
    "ledger/writer.key": "nothing can be written to the ledger",
    "ledger/log/log.key": "the log gets another key, which every user and witness has to pin",
    "secrets/issuer.jwk": "everybody has to be invited again",
    "secrets/inbox_seed": "the keys of inboxes change",
}
_MOST_LINES = 20  # in a message


def open_backup(folder: Path) -> Backup:
    """Returns the backup in a folder. Raises Invalid if there is none, and Conflict if this release can't open it."""
    backup = Backup.find(folder)
    if backup is None:
        cause = "its first backup did not finish, or it lost" if (folder / LOCK).exists() else "it has no"
        raise Invalid(f"{folder} is not a complete backup: {cause} {INDEX}")
    check_format(backup.state)
    return backup


def inspect_backup(
    backup: Backup, checked: CheckTally, progress: Progress, on_step: Callable[[], None] = lambda: None
) -> tuple[Backup, list[Damage]]:
    """Returns the intact part of a backup, and all its damage.

    The other arguments go to `check_registry`. Nothing in the backup changes.
    """
    backup, damage = _check_files(backup)
    entries = read_entries(backup)
    if backup.state.database.exists():
        damage += gaps(backup.state.database, entries)
    try:
        with _temporary_registry(backup) as ports:
            rebuild_from(ports, [(entry.registration, entry.changes) for entry in entries.values()])
            damage += check_registry(ports, checked, progress, on_step)
    except Misconfigured:
        damage.append(Damage(LEDGER, "lacks the registry's contracts, so this backup can't be checked or restored"))
    damaged_keys = {one.key for one in damage}
    damage = [_with_place(backup, one) for one in damage]
    blobs = {key: copy for key, copy in backup.index.objects[Bucket.BLOBS].items() if key not in damaged_keys}
    index = msgspec.structs.replace(backup.index, objects={**backup.index.objects, Bucket.BLOBS: blobs})
    return Backup(backup.folder, index), damage


def listed(damage: Sequence[Damage], *where: str) -> list[str]:
    """Lines for a message. `where` are the arguments with which `polyshare check` finds this damage."""
    lines = [str(one) for one in damage[:_MOST_LINES]]
    if len(damage) > _MOST_LINES:
        lines.append(f"and {len(damage) - _MOST_LINES:,} more, which polyshare check {shlex.join(where)} lists")
    return lines


def _with_place(backup: Backup, damage: Damage) -> Damage:
    """Name the file of a damaged blob, which its owner has to delete before the next backup copies it again."""
    if damage.key is None or backup.head(Bucket.BLOBS, damage.key) is None:
        return damage
    path = backup.index.objects[Bucket.BLOBS][damage.key].path
    return Damage(damage.subject, f"{damage.problem} ({path})", damage.key)


def _check_files(backup: Backup) -> tuple[Backup, list[Damage]]:
    """Compare all files but the blobs with the index. Returns the backup without its damaged objects."""
    index, damage = backup.index, []
    if backup.index_name != INDEX:
        damage.append(Damage(INDEX, f"is missing or damaged; {backup.index_name} replaces it"))
    problems: dict[str, str | None] = {f"{index.state}/{name}": "is missing" for name in (*FILES, *_EFFECTS)}
    problems |= {copy.path: copy_damage(backup.folder, copy) for copy in index.files}
    for path, problem in problems.items():
        effect = _EFFECTS.get(path.removeprefix(f"{index.state}/"))
        if problem:
            damage.append(Damage(path, f"{problem}; without it, {effect}" if effect else problem))
    objects = {bucket: dict(copies) for bucket, copies in index.objects.items()}
    for bucket in (Bucket.JOURNAL, Bucket.INBOX):
        for key, copy in index.objects[bucket].items():
            if problem := copy_damage(backup.folder, copy) or _json_damage(backup, bucket, key):
                damage.append(Damage(copy.path, f"the object {key} of the {bucket} {problem}"))
                del objects[bucket][key]
    return Backup(backup.folder, msgspec.structs.replace(index, objects=objects)), damage


def _json_damage(backup: Backup, bucket: Bucket, key: str) -> str | None:
    """Returns a problem if an object of the journal is not JSON.

    This finds damage in a backup that has no digests of its journal.
    """
    is_malformed = bucket == Bucket.JOURNAL and read_document(backup, key) is None
    return "is not valid JSON" if is_malformed else None


@contextmanager
def _temporary_registry(backup: Backup) -> Iterator[Ports]:
    """Yields the ports of a temporary registry: an empty catalogue, a copy of the ledger, and the backup as its store.

    The ports have no transparency log, so no witness is contacted. Raises Misconfigured.
    """
    with tempfile.TemporaryDirectory(prefix="polyshare-") as temporary:
        ledger, saved = NodeFolder.of(temporary), NodeFolder.of(backup.state.data)
        if not saved.path.is_dir():
            raise Misconfigured(f"{saved.path} is missing")
        shutil.copytree(saved.path, ledger.path)
        settings = Settings(
            database=f"sqlite:///{temporary}/catalogue.sqlite",
            s3_endpoint="",
            functions_url="",
            event_token_file="",
            jwt_issuer="",
            jwks_file="",
            ledger_rpc=ledger.url,
            trust_root=read_json(backup.state.trust_root) or {},
        )
        process = node.start(ledger)
        try:
            with closing(replace(build(settings), store=lambda: cast("Store", backup))) as ports:
                ports.ledger().record_count()  # checks the contracts
                yield ports
        finally:
            node.stop(process, ledger)

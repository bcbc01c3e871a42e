"""`polyshare restore`: makes a registry from a backup, after checking all of it."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from pathlib import Path
from time import gmtime, sleep, strftime

from polyshare.core.disk.progress import Silent
from polyshare.errors import Conflict, Misconfigured, Mismatch
from polyshare.registry.bootstrap import build
from polyshare.registry.ledger import NodeFolder, Standing
from polyshare.registry.operations import CheckTally, Damage, RestoredDrop, mark, mark_as_ingested
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.stack.backup.folder import LAST, Backup, locked_backup
from polyshare.stack.backup.inspect import LEDGER, inspect_backup, listed, open_backup
from polyshare.stack.backup.later import adopt_credentials, opened_later, repeat_withdrawals
from polyshare.stack.backup.restore_inbox import restore_inbox
from polyshare.stack.backup.restore_objects import put_all
from polyshare.stack.backup.restore_store import claim_store, release_store
from polyshare.stack.embedded.opened import opened_registry
from polyshare.stack.embedded.rebuild import rebuild_database
from polyshare.stack.folder.layout import Layout
from polyshare.stack.folder.restore_draft import drafting


@dataclass(frozen=True, slots=True)
class RestoredRegistry:
    counts: dict[str, int]  # of the rebuild
    time: float  # of the backup, in Unix seconds
    damage: list[Damage]
    witnesses: dict[str, Standing]  # by URL
    repeated: list[str]  # the later withdrawals of assets, as commands


def restore_backup(
    folder: Path,
    layout: Layout,
    *,
    later: Path | None = None,
    undo_later_changes: bool = False,
    allow_damaged: bool = False,
    say: Callable[[str], None],
) -> RestoredRegistry:
    """Make a registry in a data folder that is empty or new, or in which a restore has not finished.

    Its files go to the store that the environment selects, which can be of another kind than that of the backup. The
    restore repeats the withdrawals, such as revocations and erasures, that the `later` data folder or backup has.
    Raises Conflict if the later withdrawals are unknown, unless `undo_later_changes` is set. Raises Mismatch for a
    damaged backup; with `allow_damaged`, it restores the rest.
    """
    if "POLYSHARE_DATABASE" in os.environ:
        raise Misconfigured("a restore works only with the embedded database: unset POLYSHARE_DATABASE")
    os.umask(0o077)
    arguments = [str(folder), "--later", str(later)] if later else [str(folder)]
    if undo_later_changes:
        arguments.append("--undo-later-changes")
    if allow_damaged:
        arguments.append("--allow-damaged")
    with drafting(layout, arguments) as draft, ExitStack() as copies:
        with locked_backup(folder, writing=False):
            backup = open_backup(folder)
            is_last = backup.is_last
            if not (later or is_last or undo_later_changes):
                _refuse_unknown_withdrawals(backup)
            later_state = copies.enter_context(opened_later(later, folder)) if later else None
            say("checking the backup")
            backup, damage = inspect_backup(backup, CheckTally(), Silent())
            _refuse_damage(folder, damage, allow_damaged)
            draft.begin()
            _restore_state(backup, draft.layout, damage)
            if later_state:
                adopt_credentials(later_state, draft.layout)
            drops = _restore_objects(backup, draft.layout, say)
        say("rebuilding the catalogue")
        counts = _rebuild(draft.layout)
        mark_as_ingested(draft.layout.database, drops)
        repeated = []
        if later_state:
            say("repeating later withdrawals")
            with opened_registry(draft.layout, say) as ports:
                repeated = repeat_withdrawals(later_state, ports)
        settings = Settings.read({"POLYSHARE_SETTINGS": str(draft.layout.settings)})
        with closing(build(settings)) as ports:
            mark(
                ports, {damaged.key for damaged in damage if damaged.key}
            )  # so that the status of these assets shows it
        draft.move_out()
        witnesses = {witness.url: standing for witness, standing in NodeFolder.of(layout.data).log.ask_witnesses()}
    release_store(settings)
    if is_last:
        _end_move(folder, say)
    return RestoredRegistry(counts, backup.index.time, damage, witnesses, repeated)


def _restore_state(backup: Backup, draft: Layout, damage: Sequence[Damage]) -> None:
    shutil.copytree(backup.state.data, draft.data, dirs_exist_ok=True)
    if any(damaged.subject.endswith(draft.database.name) for damaged in damage):
        draft.database.write_bytes(b"")  # only the audit log, tokens and webhooks can't be rebuilt


def _restore_objects(backup: Backup, draft: Layout, say: Callable[[str], None]) -> list[RestoredDrop]:
    with opened_registry(draft, say) as ports:
        claim_store(ports, backup)
        for bucket in (Bucket.BLOBS, Bucket.JOURNAL):
            say(f"restoring the objects of {bucket}")
            put_all(ports.store(), backup, bucket, backup.index.objects[bucket])
        say(f"restoring the objects of {Bucket.INBOX}")
        drops = restore_inbox(ports.store(), backup, sleep)
        for bucket in Bucket:
            ports.store().flush(bucket)
    return drops


def _rebuild(draft: Layout) -> dict[str, int]:
    # The rebuild's messages are about the database that it replaces, so they aren't shown.
    counts = rebuild_database(draft, say=lambda text: None, is_restored=True)
    for path in draft.data.glob(f"{draft.database.name}.before-*"):  # the backup has it
        path.unlink()
    return counts


def _end_move(folder: Path, say: Callable[[str], None]) -> None:
    """Deletes the file that marks the backup as its registry's last state, because the restored registry can change."""
    try:
        (folder / LAST).unlink()
    except OSError as error:
        say(f"warning: delete {folder / LAST}, or a second restore would undo later changes: {error.strerror}")


def _refuse_unknown_withdrawals(backup: Backup) -> None:
    made = strftime("%Y-%m-%d %H:%M UTC", gmtime(backup.index.time))
    raise Conflict(
        f"nothing was restored, as all that was withdrawn since {made} would come back:",
        "revoked tokens, replaced keys, removed people, erased and revoked assets, and former readers.",
        "To repeat these withdrawals, add --later with the old data folder or a newer backup.",
        "If you have neither, add --undo-later-changes: see docs/backup.md#restore",
    )


def _refuse_damage(folder: Path, damage: Sequence[Damage], allow_damaged: bool) -> None:
    refusal = "nothing was restored, as the backup is damaged:"
    lines = listed(damage, str(folder))
    if any(damaged.subject == LEDGER for damaged in damage):
        raise Mismatch(refusal, *lines, "Use another backup")
    if damage and not allow_damaged:
        raise Mismatch(refusal, *lines, "Use another backup, or restore the rest with --allow-damaged")

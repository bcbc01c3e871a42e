"""Copies the files of a data folder that a backup needs: ledger, keys and database. The registry may be running."""

from __future__ import annotations

import os
import shutil
import sqlite3
from contextlib import closing, suppress

import httpx

from polyshare.registry.context import Ports
from polyshare.registry.ledger import NodeFolder
from polyshare.registry.operations import environments_in_use
from polyshare.runner.sandbox import definition_folder
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.folder.formats import FORMAT, format_of, write_format
from polyshare.stack.folder.layout import Layout

FILES = ("trust_root.json", "jwks.json", "ports.json")
_INBOX_KEYS = "store/conf/s3.json"  # only the embedded store has it
_SECONDS = 30.0


def copy_state(ports: Ports, source: Layout, target: Layout) -> None:
    """Copies the ledger, secrets, certificates, definitions of environments and database from `source` to `target`.

    The ledger is copied first. The caller copies the registry's journal (the log of registrations in the object store)
    afterwards. So that journal can have records that the copied ledger lacks, and a restore writes these records to the
    ledger again.
    """
    target.make()
    _log_newest_block(ports, source)
    _copy_ledger(NodeFolder.of(source.data), NodeFolder.of(target.data))
    for name in ("secrets", "caddy"):  # without its certificates, Caddy makes an authority that no client trusts
        if (source.data / name).exists():
            shutil.copytree(source.data / name, target.data / name, dirs_exist_ok=True)
    for reference in environments_in_use(ports):
        if (kept := definition_folder(source.environments, reference)).exists():
            shutil.copytree(kept, definition_folder(target.data / "environments", reference))
    for name in FILES:
        shutil.copy2(source.data / name, target.data / name)
    if ports.settings.s3_folder:
        shutil.copy2(source.data / _INBOX_KEYS, target.data / _INBOX_KEYS)
    write_format(target, format_of(source) or FORMAT)
    with closing(sqlite3.connect(source.database)) as live, closing(sqlite3.connect(target.database)) as saved:
        live.backup(saved)


def ledger_position(layout: Layout) -> int | None:
    """Returns the size of the chain's write-ahead log, which grows with each transaction.

    Returns None while records are waiting to be written.
    """
    with closing(sqlite3.connect(layout.database)) as connection:
        waiting = connection.execute("SELECT 1 FROM writes WHERE state IN ('pending', 'sent') LIMIT 1").fetchone()
    return None if waiting else NodeFolder.of(layout.data).journal.path.stat().st_size


def _log_newest_block(ports: Ports, layout: Layout) -> None:
    """Adds the chain's newest block to the ledger's transparency log, as a side effect of requesting a proof.

    Otherwise, the log could get that entry after the backup. A restore would then lose the entry without losing any
    record, and clients and witnesses that had seen the entry would reject the shorter log.
    """
    registry = ports.settings.trust_root["registry"]
    if locking_process(layout) == os.getpid():  # the registry is stopped
        ports.ledger().prove(bytes.fromhex(registry[2:]))
        return
    with suppress(httpx.HTTPError):  # the registry writes the log itself: it may run as another user
        url = ports.settings.functions_url.format(function="prove")
        httpx.get(f"{url}/proof/{registry}", timeout=_SECONDS, trust_env=False)


def _copy_ledger(source: NodeFolder, target: NodeFolder) -> None:
    """Copies the chain's files, while a lock keeps new transactions out.

    The files are copied in the order of their names, because a checkpoint needs the data that were written before it.
    """
    with source.journal.locked():
        for path in sorted(source.path.rglob("*")):
            if path.is_file() and source.home not in path.parents and not path.name.startswith("."):
                copy = target.path / path.relative_to(source.path)
                copy.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
                with suppress(FileNotFoundError):  # an old checkpoint, which the node just removed
                    shutil.copy2(path, copy)

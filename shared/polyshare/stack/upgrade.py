"""`polyshare upgrade`: converts a data folder of format 1 to this release's format.

The upgrade converts a copy inside the data folder, and then exchanges the old files and the new files. The old files
stay in the subfolder `format-1`.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from polyshare.core.disk.private_files import sync, write_private
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Invalid, Misconfigured, Unavailable
from polyshare.registry.bootstrap import open_store
from polyshare.registry.format_1 import Say, clear_journal, upgrade_registry
from polyshare.registry.ledger import NodeFolder, deploy_contracts, load_key
from polyshare.registry.settings import Settings
from polyshare.registry.store import as_store
from polyshare.stack.embedded.data_folder import hold_data_folder
from polyshare.stack.embedded.parts import Stack
from polyshare.stack.folder.formats import check_format, format_of, write_format
from polyshare.stack.folder.layout import Layout, read_json, write_json
from polyshare.stack.ledger import node
from polyshare.stack.supervision import listening
from polyshare.stack.supervision.processes import Service, Supervisor
from polyshare.verify.ledger import Rpc, read_trust_root, trust_root_document

KEPT = "format-1"
_DRAFT, _COMPLETE = ".upgrading", ".upgraded"
_COPIED = ("store", "ledger", "secrets", "ports.json", "jwks.json")
_DATABASE = ("catalogue.sqlite", "catalogue.sqlite-wal", "catalogue.sqlite-shm")
_EXCHANGED = (*_COPIED, *_DATABASE, "runner", "trust_root.json", "settings.json")


def upgrade_folder(layout: Layout, say: Say) -> dict[str, int] | None:
    """Converts the folder, and returns the counts of `upgrade_registry`, or None if the folder needs no upgrade.

    Raises Conflict if the registry is running, and the errors of `upgrade_registry`.
    """
    if format_of(layout) is None:
        raise Invalid(f"there is no registry in {layout.data}: set its folder with --data")
    draft, complete = Layout(layout.data / _DRAFT), layout.data / _COMPLETE
    with hold_data_folder(layout):
        if format_of(layout) != 1:
            check_format(layout)
            shutil.rmtree(complete, ignore_errors=True)
            return None
        is_exchanging = complete.exists() and any((folder / KEPT).exists() for folder in (complete, layout.data))
        if not is_exchanging:  # the old release may have run since an earlier attempt
            shutil.rmtree(complete, ignore_errors=True)
            shutil.rmtree(draft.data, ignore_errors=True)
            _check(layout)
            write_json(draft.data / "counts.json", _convert_copy(layout, draft, say))
            for path in draft.data.rglob("*"):
                if path.is_file() or path.is_dir():
                    sync(path)
            draft.data.rename(complete)
        counts: dict[str, int] = read_json(complete / "counts.json")
        write_format(layout, 1)  # `up` refuses the folder until the exchange is complete
        _exchange(layout.data, complete)
        write_format(layout)
        shutil.rmtree(complete)
        return counts


def _check(layout: Layout) -> None:
    for name in ("DATABASE", "S3_ENDPOINT", "BUCKET_BLOBS", "BUCKET_JOURNAL"):
        if f"POLYSHARE_{name}" in os.environ:
            raise Misconfigured(f"POLYSHARE_{name} is set: unset it, or pass --from-database to upgrade a cluster")
    if (layout.data / KEPT).exists():
        raise Invalid(f"{layout.data / KEPT} exists: move it away, so that the old registry can be kept there")
    if not layout.database.exists():
        raise Misconfigured(f"{layout.database} is missing: run polyshare rebuild of the old release first")
    needed = sum(path.lstat().st_size for name in _COPIED for path in (layout.data / name).rglob("*"))
    needed += 2 * layout.database.stat().st_size
    if shutil.disk_usage(layout.data).free < needed:
        raise Unavailable(f"the upgrade copies the registry: free {show_bytes(needed)} on the disk of {layout.data}")


def _convert_copy(layout: Layout, draft: Layout, say: Say) -> dict[str, int]:
    say("copying the registry")
    os.umask(0o077)
    draft.make()
    for name in _COPIED:
        _copy(layout.data / name, draft.data / name)
    for name in _DATABASE:  # SQLite also writes to a database that it only reads
        _copy(layout.data / name, draft.data / f"former-{name}")
    write_format(draft)
    say("deploying the new contracts")
    _deploy(draft, say)
    stack = Stack(draft, listening.functions_port(layout), say=say)
    try:
        stack.start_servers()
        settings = Settings.read({"POLYSHARE_SETTINGS": str(draft.settings)})
        clear_journal(as_store(open_store(settings)))
        former = f"sqlite:///{draft.data}/former-{_DATABASE[0]}"
        counts = upgrade_registry(former, read_trust_root(read_json(layout.trust_root) or {}), settings, say)
    finally:
        stack.stop()
    write_private(draft.settings, draft.settings.read_text().replace(f"/{_DRAFT}", ""))
    return counts


def _copy(source: Path, target: Path) -> None:
    if source.is_dir():
        shutil.copytree(source, target, ignore=shutil.ignore_patterns("*.sock"), dirs_exist_ok=True)
    elif source.exists():
        shutil.copy2(source, target)


def _deploy(draft: Layout, say: Say) -> None:
    """Deploys the new contracts beside the old ones.

    The old contracts' owner deploys them. A client's saved settings (its *profile*) still pin the old contracts, and
    the client accepts new contracts only from that owner.
    """
    folder = NodeFolder.of(draft.data)
    supervisor = Supervisor(draft.log, on_change=lambda: None, say=say)
    try:
        supervisor.start(Service("chain", lambda spawn: node.start(folder, spawn=spawn), lambda: True, folder.path))
        with Rpc(folder.url, timeout=60) as rpc:
            owner, writer = load_key(folder.owner_key), load_key(folder.writer_key)
            root = deploy_contracts(rpc, owner, [writer.address], journal=folder.journal)
    finally:
        supervisor.stop("chain")
    write_json(draft.trust_root, trust_root_document(root))


def _exchange(data: Path, complete: Path) -> None:
    """Move all old files out, then the new ones in. After a crash, the same call continues."""
    if not (data / KEPT).exists():
        old = complete / KEPT
        old.mkdir(exist_ok=True, mode=0o700)
        for name in _EXCHANGED:
            if (data / name).exists() and not (old / name).exists():
                (data / name).rename(old / name)
        sync(old)
        old.rename(data / KEPT)
        sync(data)
    for name in _EXCHANGED:
        if (complete / name).exists():
            shutil.rmtree(data / name, ignore_errors=True)  # the empty folders that `hold_data_folder` creates
            (complete / name).rename(data / name)
    sync(data)

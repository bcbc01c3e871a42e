"""`polyshare doctor`: finds problems on this machine and in its stack, and explains how to fix them."""

from __future__ import annotations

import os
import platform
import shutil
import sqlite3
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import suppress

import httpx
import sqlalchemy as sa
from sqlalchemy.exc import SQLAlchemyError

from polyshare.core.advice.finding import Finding
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import PolyshareError
from polyshare.registry.bootstrap import check_store
from polyshare.registry.catalogue import REVISION, has_any_comparison, make_engine, revision_of
from polyshare.registry.ledger import NodeFolder, Standing
from polyshare.registry.operations import undecided_translations
from polyshare.registry.settings import Settings
from polyshare.registry.store import DISK_IS_FULL, free_bytes
from polyshare.registry.web import FUNCTIONS
from polyshare.runner.sandbox import (
    OLD_GPU_ADVICE,
    choose_sandbox,
    find_bubblewrap,
    gpu_cards,
    is_old_gpu,
    old_gpu_problem,
    probe_engine,
    remedy,
)
from polyshare.stack.embedded.choices import has_own_store
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.folder.restore_draft import restore_command
from polyshare.stack.ledger.anvil import find_anvil
from polyshare.stack.ledger.node import isolation
from polyshare.stack.seaweedfs.program import find_weed
from polyshare.stack.supervision import listening
from polyshare.verify.ledger import check_trust_root, read_registry, read_trust_root

_ENOUGH_SPACE = 2 * 1024**3  # bytes
_ENOUGH_MEMORY = 1024**3  # bytes
_OVERDUE = 300.0  # seconds
_MAX_SKEW = 5.0  # seconds


def examine(layout: Layout) -> list[Finding]:
    """Check the machine, and the stack if it is running. Raises nothing: a check that fails is a finding."""
    checks: list[Callable[[Layout], Iterator[Finding]]] = [_machine, _programs, _sandbox, _gpus, _space]
    if restore_command(layout):
        checks.append(_restore)
    elif locking_process(layout) is not None:
        checks += [_processes, _functions, _store, _chain, _clock, _database, _witnesses]
    else:
        checks += [_not_running, _database, _witnesses]
    findings: list[Finding] = []
    for check in checks:
        try:
            findings += check(layout)
        except (PolyshareError, OSError, sqlite3.Error, ValueError, KeyError) as error:
            findings.append(
                Finding(
                    check.__name__.strip("_"),
                    False,
                    str(error),
                    "see the log, then restart: polyshare down, polyshare up",
                )
            )
    return findings


def _restore(layout: Layout) -> Iterator[Finding]:
    advice = f"if it no longer runs, run {restore_command(layout)}"
    yield Finding("restore", False, f"the restore into {layout.data} has not finished", advice)


def _witnesses(layout: Layout) -> Iterator[Finding]:
    log = NodeFolder.of(layout.data).log
    if not log.witnesses():
        return
    fixes = {
        Standing.SILENT: "check that it runs, and its URL and key",
        Standing.UNKNOWN: f"have it sign the log {log.key.text}",
        Standing.AHEAD: "restore a newer backup, or stop the registry and run polyshare witness new-log",
    }
    for witness, standing in log.ask_witnesses():
        yield Finding(f"witness {witness.url}", standing not in fixes, standing, fixes.get(standing, ""))


def _machine(layout: Layout) -> Iterator[Finding]:
    import psutil

    version = platform.python_version()
    yield Finding("Python", sys.version_info >= (3, 11), version, "install Python 3.11 or newer")
    known = platform.machine() in ("x86_64", "aarch64")
    yield Finding("machine", known, f"{platform.system()} {platform.machine()}", "use Linux on x86-64 or arm64")
    memory = psutil.virtual_memory().available
    advice = "close other programs: store, chain and functions need about 1 GiB"
    yield Finding("memory", memory >= _ENOUGH_MEMORY, f"{show_bytes(memory)} available", advice)


def _gpus(layout: Layout) -> Iterator[Finding]:
    """Reports GPUs that are too old for `uv:` environments.

    This is no problem: jobs on the CPU and in other images still work.
    """
    old = [card for card in gpu_cards() if is_old_gpu(card)]
    if old:
        yield Finding("GPUs", True, f"{old_gpu_problem(old)}, so uv: environments can't use it: {OLD_GPU_ADVICE}")


def _programs(layout: Layout) -> Iterator[Finding]:
    yield Finding("anvil", True, str(find_anvil() or "not installed yet: polyshare up downloads it"))
    try:
        yield Finding("SeaweedFS", True, find_weed(layout))
    except PolyshareError as error:
        yield Finding("SeaweedFS", False, error.message)


def _sandbox(layout: Layout) -> Iterator[Finding]:
    advice = remedy(installed=find_bubblewrap() is not None)
    try:
        name = choose_sandbox("uv:", trusted=layout.is_personal).name
        found = f"{name}, which isolates less. {advice}" if name == PLAIN_PROCESS else name
        yield Finding("sandbox for uv: environments", True, found)
    except PolyshareError as error:
        yield Finding("sandbox for uv: environments", False, error.message.removesuffix(f". {advice}"), advice)
    try:
        yield Finding("engine for oci: images", True, probe_engine("doctor").name)
    except PolyshareError:
        yield Finding("engine for oci: images", True, "none (optional: install podman or docker to use oci: images)")
    closed = not _has_open_port(layout) if locking_process(layout) else bool(isolation())
    found = "in a network namespace" if closed else "other users of this machine can rewrite the embedded ledger"
    yield Finding("isolation of the ledger's node", closed, found, f"Restart the registry after this fix. {advice}")


def _has_open_port(layout: Layout) -> bool:
    """Whether the ledger's running node lacks its own network namespace.

    It may have started before namespaces worked.
    """
    import psutil

    with suppress(psutil.NoSuchProcess, KeyError):  # another check reports a node that doesn't run
        node = psutil.Process((read_json(layout.stack) or {})["pids"]["chain"])
        return "--unshare-net" not in node.cmdline()  # its sockets can be hidden from this process
    return False


def _space(layout: Layout) -> Iterator[Finding]:
    folder = next(path for path in (layout.data, *layout.data.parents) if path.exists())
    if has_own_store(layout):
        room, if_full = shutil.disk_usage(folder).free, f"free some space on the disk of {folder}"
    else:
        room, if_full = free_bytes(str(layout.volumes if layout.volumes.exists() else folder)), DISK_IS_FULL
    if room:
        advice = f"free some space on the disk of {folder}: below {show_bytes(_ENOUGH_SPACE)}, jobs can fail"
        yield Finding("disk", room >= _ENOUGH_SPACE, f"{show_bytes(room)} available for {layout.data}", advice)
    else:
        yield Finding("disk", False, f"no room left for {layout.data}", if_full)
    inodes = os.statvfs(folder)
    few = inodes.f_files > 0 and inodes.f_favail < 100_000
    yield Finding("inodes", not few, f"{inodes.f_favail} free", f"remove files from the disk of {folder}")


def _not_running(layout: Layout) -> Iterator[Finding]:
    port = listening.functions_port(layout)
    free = listening.is_free(port)
    yield Finding("port", True, f"{port} is {'free' if free else 'taken: polyshare up will use the next free one'}")
    yield Finding("stack", True, f"not running in {layout.data} (start it with polyshare up)")


def _processes(layout: Layout) -> Iterator[Finding]:
    import psutil

    state = read_json(layout.stack) or {}
    for name, pid in state.get("pids", {}).items():
        advice = f"it is restarted automatically; if it keeps failing, see {layout.log / name}.log"
        try:
            process = psutil.Process(pid)
            alive = process.status() != psutil.STATUS_ZOMBIE  # killed, and not yet restarted
            found = f"process {pid}, {show_bytes(process.memory_info().rss)}"
        except psutil.NoSuchProcess:
            alive = False
        yield Finding(name, alive, found if alive else f"process {pid} is gone", advice)
    if not state.get("pids"):
        yield Finding("stack", False, "starting, or failed to start", f"wait a moment, then see {layout.log}")


def _functions(layout: Layout) -> Iterator[Finding]:
    url = (read_json(layout.settings) or {})["functions_url"]
    advice = f"see {layout.log / 'functions.log'}; then restart: polyshare down, polyshare up"
    with httpx.Client(timeout=10, trust_env=False) as client:
        for name in FUNCTIONS:
            try:
                status = client.get(url.format(function=name) + "/healthz").status_code
            except httpx.HTTPError as error:
                yield Finding(f"function {name}", False, str(error) or type(error).__name__, advice)
            else:
                yield Finding(f"function {name}", status == 200, f"answers {status}", advice)


def _store(layout: Layout) -> Iterator[Finding]:
    settings = Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})
    advice = f"free disk space; then see {layout.log / 'store.log'}" if settings.s3_folder else "see docs/stores.md"
    try:
        checker = check_store(settings)
        yield Finding("object store", True, f"{settings.store_url or settings.s3_endpoint} reads and writes; {checker}")
    except PolyshareError as error:
        yield Finding("object store", False, error.message, advice)


def _chain(layout: Layout) -> Iterator[Finding]:
    settings = read_json(layout.settings) or {}
    try:
        root = read_trust_root(settings["trust_root"])
        check_trust_root(settings["ledger_rpc"], root)
        count = read_registry(settings["ledger_rpc"], root.registry).count
        yield Finding("ledger", True, f"its contracts match the trust root; {count} records")
    except PolyshareError as error:
        yield Finding(
            "ledger",
            False,
            error.message,
            f"see {layout.log / 'chain.log'}; then restart: polyshare down, polyshare up",
        )


def _clock(layout: Layout) -> Iterator[Finding]:
    """Checks that the clock was not set back since the stack started.

    Otherwise, new tokens and signed URLs would not be valid yet.
    """
    ahead = layout.stack.stat().st_mtime - time.time()
    advice = "correct this machine's clock, then restart: polyshare down, polyshare up"
    yield Finding("clock", ahead <= _MAX_SKEW, time.strftime("%Y-%m-%d %H:%M:%S %Z"), advice)


def _database(layout: Layout) -> Iterator[Finding]:
    try:
        check_format(layout)
    except PolyshareError as error:
        yield Finding("format", False, error.message, "see docs/upgrade.md")
        return
    settings = read_json(layout.settings) or {}
    is_own = "database" in settings.get("own", ())
    if not is_own and not layout.database.exists():
        yield Finding("database", True, "not created yet")
        return
    advice = f"rebuild it: polyshare down, then polyshare rebuild --data {layout.data}"
    if is_own:
        advice = "check that PostgreSQL runs; if its data are lost, run polyshare rebuild"
    embedded = f"sqlite:///file:{layout.database}?mode=ro&uri=true"
    engine = make_engine(settings["database"] if is_own else embedded, pool=1)
    try:
        with engine.connect() as connection:
            verdict = "PostgreSQL answers" if is_own else connection.scalar(sa.text("PRAGMA quick_check(1)"))
            yield Finding("database", is_own or verdict == "ok", str(verdict), advice)
            yield from _comparison(connection, layout)
            yield from _backlog(connection, layout)
            yield from older_translations(connection)
    except (SQLAlchemyError, sqlite3.Error) as error:
        yield Finding("database", False, str(error).partition("\n")[0], advice)
    finally:
        engine.dispose()


def _comparison(connection: sa.Connection, layout: Layout) -> Iterator[Finding]:
    """Reports a database that has not passed its comparison with the journal.

    Each start and each sweep runs that comparison, and records only a success.
    """
    if layout.trust_root.exists() and revision_of(connection) == REVISION and not has_any_comparison(connection):
        advice = f"if it is empty or old, stop the registry and run polyshare rebuild --data {layout.data}"
        yield Finding("journal", False, "the database has not passed its comparison with the journal", advice)


def older_translations(connection: sa.Connection) -> Iterator[Finding]:
    """Reports old translations whose access differs from their model's, or whose model is erased.

    To align them, an upgrade would have had to add readers or delete files.
    """
    if revision_of(connection) == REVISION:
        for case, command in undecided_translations(connection, time.time()):
            yield Finding("translation", False, case, f"if its owner agrees: {command}")


def _backlog(connection: sa.Connection, layout: Layout) -> Iterator[Finding]:
    """Reports overdue events, ledger writes and jobs, and records that the ledger has refused."""
    old = {"old": time.time() - _OVERDUE}
    checks = {
        "undelivered events": ("SELECT count(*) FROM outbox WHERE at < :old", "functions.log"),
        "records waiting for the ledger": (
            "SELECT count(*) FROM writes WHERE state IN ('pending', 'sent') AND created < :old",
            "functions.log",
        ),
        "silent jobs": (
            "SELECT count(*) FROM jobs"
            " WHERE state IN ('running', 'publishing') AND coalesce(last_report, created) < :old",
            "runner.log",
        ),
    }
    for what, (query, log) in checks.items():
        count = connection.scalar(sa.text(query), old)
        advice = f"the running stack retries them; if they remain, see {layout.log / log}"
        yield Finding(what, count == 0, f"{count} older than {_OVERDUE / 60:.0f} minutes", advice)
    rejected = connection.scalar(sa.text("SELECT count(*) FROM writes WHERE state = 'rejected'"))
    yield Finding("records refused by the ledger", rejected == 0, str(rejected), "see the reason with polyshare status")

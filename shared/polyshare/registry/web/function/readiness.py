"""Readiness: whether a function's settings, database and files are usable.

The result is cached for a few seconds. Liveness does not depend on it: restarting a process does not repair a database.
"""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Sequence
from functools import partial

from polyshare.core.disk.private_files import read_secret
from polyshare.errors import Misconfigured, PolyshareError
from polyshare.registry.catalogue.migrate import revision_of
from polyshare.registry.catalogue.tables import REVISION
from polyshare.registry.context import Ports
from polyshare.registry.store.disk import DISK_IS_FULL
from polyshare.verify.ledger import read_trust_root

CACHE_SECONDS = 2.0
_log = logging.getLogger("polyshare")


class Readiness:
    """Checks a function's requirements: "settings", "database", "trust_root", and files by their setting."""

    def __init__(self, files: Sequence[str]) -> None:
        self._files = files
        self._lock = threading.Lock()
        self._checked = float("-inf")
        self._lacking: list[str] = []
        self.summary = "ready"  # the answer while nothing is lacking

    def lacking(self, open_ports: Callable[[], Ports]) -> list[str]:
        """The names of missing requirements. The reasons are only logged, since they may contain hosts and paths."""
        with self._lock:
            if time.monotonic() - self._checked >= CACHE_SECONDS:
                found = self._look(open_ports)
                if found:
                    _log.warning("not ready: %s", "; ".join(f"{name}: {why}" for name, why in found.items()))
                self._lacking = list(found)
                self._checked = time.monotonic()
            return self._lacking

    def _look(self, open_ports: Callable[[], Ports]) -> dict[str, str]:
        try:
            ports = open_ports()
        except PolyshareError as error:
            return {"settings": error.message}
        # Knative would take an unready function out of service, but reads and revocations work on a full disk.
        self.summary = f"ready, but {DISK_IS_FULL}" if ports.free_bytes() == 0 else "ready"
        checks: dict[str, Callable[[Ports], object]] = {"database": _database, "trust_root": _trust_root}
        checks |= {name: partial(_file, name) for name in self._files}
        lacking = {}
        for name, check in checks.items():
            try:
                check(ports)
            except PolyshareError as error:
                lacking[name] = error.message
        return lacking


def _database(ports: Ports) -> None:
    """Raises Misconfigured if the tables are too old. Newer ones are fine: migrations run before a rollout."""
    with ports.catalogue.reading() as connection:
        found = revision_of(connection)
    if found is None or found < REVISION:
        raise Misconfigured(
            f"the catalogue's database is at revision {found}, but this release needs {REVISION}: run"
            " python -m polyshare.catalogue upgrade"
        )


def _trust_root(ports: Ports) -> None:
    read_trust_root(ports.settings.trust_root)


def _file(name: str, ports: Ports) -> None:
    if name == "ledger_key_file" and ports.settings.ledger_kms_key:
        return  # a KMS keeps the key
    if not read_secret(getattr(ports.settings, name), name):
        raise Misconfigured(f"the file that POLYSHARE_{name.upper()} names is empty")

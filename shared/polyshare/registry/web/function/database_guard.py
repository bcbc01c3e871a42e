"""Keeps a function from working on a database that is older than the journal, such as a restored backup.

`operations.recovery.outdated` explains the method.
"""

from __future__ import annotations

import logging
import time
from contextlib import suppress

from polyshare.core.http.threads import in_thread
from polyshare.errors import Unavailable
from polyshare.registry.context import Ports
from polyshare.registry.operations.recovery.outdated import OutdatedDatabase, check_database, mark

# The functions that can't reach the store on a cluster.
WITHOUT_STORE = ("anchor", "catalogue", "prove", "query_status", "webhooks")
CACHE_SECONDS = 0.25  # how long a passed check is trusted; replacing a database takes longer
_log = logging.getLogger("polyshare")


class DatabaseGuard:
    """Checks the database before one function's requests, and records its progress after they have changed it."""

    def __init__(self, function: str) -> None:
        self._function = function
        self._checked = float("-inf")
        self._marked = 0

    async def check(self, ports: Ports) -> None:
        """Check that the database is not outdated. Raises OutdatedDatabase, or Unavailable."""
        began = time.monotonic()
        if began - self._checked >= CACHE_SECONDS:
            await in_thread(lambda: check_database(ports, has_store=self._has_store(ports)))
            self._checked = began

    async def is_outdated(self, ports: Ports) -> bool:
        """Whether the database is known to be outdated, for the readiness probe. False if it can't be checked yet."""
        try:
            await self.check(ports)
        except OutdatedDatabase as error:
            _log.warning("not ready: %s", error.message)
            return True
        except Unavailable:
            pass
        return False

    async def mark(self, ports: Ports) -> None:
        """Save the database's count of writes in the store, so that an older copy of the database can be recognised.

        Call this before answering a request that may have changed the database.
        """
        if self._has_store(ports):
            with suppress(Unavailable):  # the request has taken effect, and `sweep` adds the mark
                self._marked = await in_thread(lambda: mark(ports, self._marked))

    def _has_store(self, ports: Ports) -> bool:
        is_embedded = bool(ports.settings.data)
        return is_embedded or self._function not in WITHOUT_STORE

"""A device with the real follower and the real link, whose network a history controls."""

import os
import threading
from contextlib import contextmanager, suppress
from unittest import mock

from polyshare.client import Client
from polyshare.client.calls.connection import Connection
from polyshare.client.fetching.copies import CopiedRegistry, Policy
from polyshare.client.profile import Profile, save_profile
from polyshare.client.serving.copy_store import CopyStore
from polyshare.client.serving.driver import Listener
from polyshare.client.serving.follower import Follower
from polyshare.client.serving.link import Link
from polyshare.client.trust.rewrite import accept_rewrite, find_rewrite
from polyshare.core.disk.progress import Silent
from polyshare.errors import Unavailable
from tests.seeded.guarantees.registry import REF

MAX_AGE = 600  # seconds
_PATIENCE = 0.01  # seconds, at a start while the registry hangs


class _Due:
    """A schedule without a clock."""

    is_due = False

    def run_within(self, seconds):
        self.is_due = True

    def run(self, step):
        self.is_due = self.is_due and not step()


class Device:
    """`cache` is the folder of its copies, which other devices can share. A watcher has a link instead."""

    def __init__(self, name, profile, home, cache, *, fall_back, max_age, waits):
        self.name, self.max_age, self._fall_back = name, max_age, fall_back
        self._waits = waits
        self.link = None if cache else Link(home / "current")
        self.cache = cache or self.link.copies
        self.network, self.has_token = "up", True
        self.last_contact = None  # the time of the last step in which it could reach the registry
        self._profile, self._store, self._hanging = profile, None, []
        self._answers = threading.Event()
        self._environ = {"XDG_STATE_HOME": str(home / "state"), "POLYSHARE_CONFIG": str(home / "profile.json")}
        home.mkdir()
        save_profile(home / "profile.json", {"url": profile.url, "token": profile.token, "ledger": profile.ledger})
        self.restart()

    @property
    def using(self):
        """The id of the translation that answers, if there is one."""
        try:
            return self._follower.current().document.id
        except Unavailable:
            return None

    @property
    def failures(self):
        return "; ".join(map(str, self._follower._failures.values()))

    def restart(self):
        """The new process starts before the old one ends, if they can, and so gets another store."""
        self._end_hang()
        with self._at_home():
            old, connection = self._store, Connection(self._profile)
            self._connect(connection)
            registry = CopiedRegistry(connection, Policy(self.max_age), True, Silent())
            if self.link is None:
                self._store = CopyStore.below(self.cache, registry.describe(REF))
            if old is not None:
                old._lock.release()
            if self.link is not None:
                self._store = CopyStore(self.cache, registry.describe(REF))
            changed = self.link.point_to if self.link else lambda _: None
            self._follower = Follower(registry, REF, self._store, lambda copy: copy, changed, fall_back=self._fall_back)
            self._follower._patience = _PATIENCE if self.network == "hangs" else None
            self._follower.check_recall()
            self._listener = Listener(self._follower, registry, REF, 5)
            self._listener._connection, self._listener._follows, self._listener._recalls = connection, _Due(), _Due()

    def set_network(self, network):
        self._end_hang()
        self.network = network
        if network == "hangs":
            self._hanging = [
                threading.Thread(target=step) for step in (self._follower.check_recall, self._follower.follow)
            ]
            self._follower._patience = _PATIENCE
            with self._at_home():
                for thread in self._hanging:
                    thread.start()

    def poll(self):
        """Returns whether the registry was asked."""
        if self.network == "hangs":
            return False
        with self._at_home():
            self._follower._patience = None
            if self._waits:
                self._obey_hints()
            else:
                self._follower.check_recall()
                self._follower.follow()
        return self.network == "up"

    def tick(self):
        self._follower.tick()

    def accept_restore(self):
        """The work of `polyshare trust accept`."""
        with self._at_home(), Client(Profile.read()) as client:
            if rewrite := find_rewrite(client):
                accept_rewrite(rewrite)

    def stop(self):
        self._end_hang()
        self._connection.endpoint.connections.close()

    def _obey_hints(self):
        """Runs only the steps that the listener asks for, and never the hourly ones."""
        listener = self._listener
        if self.max_age:
            listener._recalls.run_within(0)
        for _ in range(3):  # another copy needs another hint
            listener._contract = listener._contract_in_use()
            with suppress(Unavailable):
                listener._ask(0)
            listener._recalls.run(lambda: self._follower.check_recall(listener._hint))
            listener._follows.run(self._follower.follow)
            if listener._contract == listener._contract_in_use():
                break

    def _connect(self, connection):
        if self._store is not None:
            self._connection.endpoint.connections.close()
        self._connection, stream = connection, connection.endpoint.connections.stream

        def through_network(method, url, headers, body=None):
            network, answers = self.network, self._answers
            if network == "hangs":
                answers.wait()
            if network != "up":
                raise Unavailable(f"the network {network}")
            if "authorization" in headers and not self.has_token:
                headers = {**headers, "authorization": "Bearer expired"}
            return stream(method, url, headers, body)

        connection.endpoint.connections.stream = through_network

    def _end_hang(self):
        """The requests that hang fail."""
        self._answers.set()
        with self._at_home():
            for thread in self._hanging:
                thread.join()
        self._hanging, self._answers = [], threading.Event()

    @contextmanager
    def _at_home(self):
        with mock.patch.dict(os.environ, self._environ):
            yield

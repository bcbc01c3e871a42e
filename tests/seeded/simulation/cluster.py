"""The infrastructure of a history: servers with relays, a runner, a miner, a timer, and loss of the database."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from random import Random
from typing import Any, TypeVar

import msgspec

from harness.fakes.runner import FakeRunner
from harness.fakes.store import MemoryStore
from harness.worlds.catalogue_copies import dump, restore
from harness.worlds.world import ManualClock, SeededRandom, serve, settings_for, take_event
from polyshare.core.domain.assets import ANONYMOUS, Caller
from polyshare.core.domain.job import Job
from polyshare.core.events import ROUTES, SWEEP_DUE, Event
from polyshare.errors import PolyshareError, Unavailable
from polyshare.registry.auth.tokens import TokenAuthenticator
from polyshare.registry.catalogue import outbox, position
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.context import Ports
from polyshare.registry.operations.recovery import outdated
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Signed
from polyshare.registry.store.inbox import StoreInbox
from tests.seeded.simulation.faults import (
    Database,
    Faults,
    FaultyCatalogue,
    FaultyLedger,
    FaultyRunner,
    FaultyStore,
    Plan,
    SlowLedger,
)
from tests.seeded.simulation.scheduler import InTurn, Life, Scheduler, Task

T = TypeVar("T")
SERVERS = ("server-1", "server-2")
UPLOAD_SECONDS = 150
_TIMEOUT = 60.0  # seconds that a caller waits for an answer


class NoAnswer(Exception):
    """No answer arrived: the request may have taken effect, may do so later, or never."""


class Cluster:
    """All processes of one history. All randomness comes from one seed."""

    def __init__(self, seed: int, *, trace: Callable[[str], None]) -> None:
        self.random = Random(seed)
        self.seed = seed
        self.clock = ManualClock()
        self.scheduler = Scheduler(self.random, self.clock)
        self.plan = Plan.drawn(self.random)
        self._trace = trace
        self.store = MemoryStore(self.clock)
        self.ledger = SlowLedger(self.clock.now)
        self.settings = settings_for(self.ledger, upload_seconds=UPLOAD_SECONDS, hung_seconds=60)
        self.database = Database(_empty_catalogue(), self.scheduler)
        self.queue: dict[tuple[str, int], Job] = {}  # the runner's disk
        self.lives: dict[str, Life] = {}
        self.ports: dict[str, Ports] = {}
        self.unexpected: list[str] = []
        self.is_down = False  # while the database is being restored
        self.is_outdated = False  # while the servers run on an old dump
        self.dump_chance = 0.25  # that the operator restores a dump
        self.starts = 0
        self.wanted: tuple[str, ...] = ()  # the only client intentions to use; empty for all
        self.runner_class: type[FakeRunner] = FakeRunner

    def trace(self, text: str) -> None:
        self._trace(f"{self.clock.time - 1_700_000_000:9.3f} {text}")

    def start(self) -> None:
        for name in SERVERS:
            self.scheduler.spawn(f"{name} supervisor", lambda name=name: self._supervise(name))  # type: ignore[misc]
        self.scheduler.spawn("miner", self._mine)
        self.scheduler.spawn("timer", self._tick)
        self.scheduler.spawn("runner", self._run_jobs)

    # --- calls between processes ----------------------------------------------------------------------------------

    def ask(
        self,
        name: str,
        path: str,
        caller: Caller,
        body: Any = None,
        *,
        key: str | None = None,
        token: str = "",
        once: bool = False,
    ) -> Any:
        """Send a request to a function on some server. Raises the function's errors, or NoAnswer.

        `once`: the request arrives at most once, and is no longer in transit when NoAnswer is raised.
        """
        return self._request(
            f"{name}{path}", lambda ports: serve(ports, name, path, caller, body, key=key, token=token), once
        )

    def publish(self, sender: Faults, sent: Sequence[Event]) -> list[bool]:
        """Post events to their functions, concurrently and in any order; returns False for each unanswered event."""
        posted = [[self._post(name, event) for name in ROUTES.get(event.type, ())] for event in sent]
        tasks = [task for tasks in posted for task in tasks if task is not None]
        self.scheduler.wait(lambda: all(task.done for task in tasks), _TIMEOUT)
        taken = []
        for tasks_of_one in posted:
            ok = True
            for task in tasks_of_one:
                ok &= task is not None and task.done and task.value is True and not self.plan.hits(self.plan.lost)
            taken.append(ok)
        sender.after("publish")
        return taken

    def hint(self, event: Event) -> None:
        """Post an event without waiting for an answer, like a storage notification."""
        for name in ROUTES[event.type]:
            self._post(name, event)

    def _post(self, name: str, event: Event) -> Task | None:
        if self.plan.hits(self.plan.lost):
            self.trace(f"{event.type} for {name} is lost on its way")
            return None
        if self.plan.hits(self.plan.lost):
            self.trace(f"{event.type} for {name} arrives twice")
            self._serve(f"{name} takes {event.type}", lambda ports: take_event(ports, name, event))
        return self._serve(f"{name} takes {event.type}", lambda ports: take_event(ports, name, event))

    def _request(self, what: str, work: Callable[[Ports], Any], once: bool) -> Any:
        self.scheduler.pause()
        if self.plan.hits(self.plan.lost):
            raise NoAnswer
        if not once and self.plan.hits(self.plan.lost):
            self.trace(f"{what} arrives twice")
            self._serve(what, work)
        task = self._serve(what, work)
        if task is None:
            raise NoAnswer
        self.scheduler.wait(lambda: task.done, 1e9 if once else _TIMEOUT)
        if not task.done or self.plan.hits(self.plan.lost):
            raise NoAnswer
        if isinstance(task.error, PolyshareError):
            raise task.error
        if task.error is not None:
            raise NoAnswer
        return task.value

    def _serve(self, what: str, work: Callable[[Ports], Any]) -> Task | None:
        """Start a request on some server; None if that server is down."""
        name = self.random.choice(SERVERS)
        life = self.lives.get(name)
        if life is None or life.dead or self.is_down:
            return None
        ports = self.ports[name]
        return self.scheduler.spawn(
            f"{name}: {what}", lambda: self._guarded(what, lambda: self._answer(ports, work)), life
        )

    def _answer(self, ports: Ports, work: Callable[[Ports], Any]) -> Any:
        """With the steps that a function takes around each request."""
        try:
            outdated.check_database(ports)
            answer = work(ports)
        except outdated.OutdatedDatabase as refusal:
            if not self.is_outdated:
                self.unexpected.append(f"a current database is refused: {refusal.message}")
            raise
        with suppress(Unavailable):
            outdated.mark(ports)
        return answer

    def _guarded(self, what: str, work: Callable[[], Any]) -> Any:
        """Record an unexpected error in a process as a fault of the product."""
        try:
            return work()
        except PolyshareError:
            raise
        except Exception as error:
            self.trace(f"{what} fails: {error!r}")
            self.unexpected.append(f"{what}: {error!r}")
            raise

    # --- processes ------------------------------------------------------------------------------------------------

    def _supervise(self, name: str) -> None:
        """Restart a server some time after it crashed."""
        while True:
            life, faults = self._new_life(name)
            self.lives[name] = life
            relay = Relay(self, faults)
            self.ports[name] = relay.ports = self.ports_of(life, faults, relay)
            self.scheduler.spawn(f"{name} relay", relay.run, life)
            self.scheduler.wait(lambda life=life: life.dead, 1e9)  # type: ignore[misc]
            self.scheduler.sleep(self.random.choice((0.1, 1.0, 6.0, 20.0)))
            self.scheduler.wait(lambda: not self.is_down, 1e9)

    def _new_life(self, name: str) -> tuple[Life, Faults]:
        self.starts += 1
        life = Life(f"{name}/{self.starts}")
        return life, Faults(life, self.plan, self.scheduler, self.trace)

    def ports_of(self, life: Life, faults: Faults, relay: Relay) -> Ports:
        store = FaultyStore(self.store, faults, self.database)
        runner = FaultyRunner(FakeRunner(_NoLine(), self.clock.now, self.queue), faults)
        ledger = FaultyLedger(self.ledger, faults)
        return Ports(
            settings=self.settings,
            threads=InTurn,
            authenticator=TokenAuthenticator(),
            catalogue=FaultyCatalogue(self.database, faults),
            bus=_Bus(self, faults),
            store=lambda: store,  # type: ignore[arg-type,return-value]
            inbox=lambda: StoreInbox(store),  # type: ignore[arg-type]
            runner=lambda: runner,
            ledger=lambda: ledger,
            inbox_credentials=_no_credentials,
            clock=self.clock,
            random=SeededRandom(f"{self.seed}/{life.name}"),
            holder=life.name,
            wake=relay.wake,
        )

    def _mine(self) -> None:
        while True:
            self.scheduler.sleep(self.random.choice((0.5, 1.0, 1.0, 3.0)))
            if self.plan.hits(self.plan.crash * 3):
                self.trace("the node restarts and forgets its pool")
                self.ledger.forget_pool()
            if self.plan.hits(self.plan.delay):
                self.trace("no block for a while")
                self.scheduler.sleep(30.0)
            self.ledger.mine()

    def _tick(self) -> None:
        count = 0
        while True:
            self.scheduler.sleep(self.random.choice((15.0, 30.0) if self.plan.is_over else (2.0, 10.0, 20.0)))
            count += 1
            event = Event(SWEEP_DUE, f"sweep-{count}")
            self._serve("sweep", lambda ports, event=event: take_event(ports, "sweep", event))  # type: ignore[misc]

    def _run_jobs(self) -> None:
        """The runner's daemon: it crashes and restarts with the contents of its disk."""
        while True:
            life, faults = self._new_life("runner")
            task = self.scheduler.spawn("runner daemon", lambda: self._daemon(life, faults), life)  # noqa: B023
            self.scheduler.wait(lambda task=task: task.done, 1e9)  # type: ignore[misc]
            self.scheduler.sleep(self.random.choice((0.1, 5.0)))

    def _daemon(self, life: Life, faults: Faults) -> None:
        runner = self.runner_class(_Line(self, faults), self.clock.now, self.queue)
        while True:
            try:
                if not runner.run_next():
                    self.scheduler.wait(lambda: bool(self.queue), 5.0)
            except ConnectionError:
                self.scheduler.sleep(1.0)
            except PolyshareError as error:
                self.trace(f"the runner gives up a step: {error.message}")
                self.scheduler.sleep(1.0)

    # --- the loss of the database ---------------------------------------------------------------------------------

    def lose_database(self) -> None:
        """Crash all servers, delete the database and rebuild it, repeating the rebuild if it crashes too."""
        self.trace("the database is lost")
        self._crash_servers()
        while True:
            with self.database.held():
                self.database.epoch += 1
                restore(self.database.catalogue, {})
            life, faults = self._new_life("rebuild")
            ports = self.ports_of(life, faults, Relay(self, faults))
            task = self.scheduler.spawn("rebuild", lambda: self._guarded("rebuild", lambda: rebuild(ports)), life)  # noqa: B023
            self.scheduler.wait(lambda task=task: task.done, 1e9)  # type: ignore[misc]
            if task.error is None:
                break
            life.dead = True
        self.trace(f"rebuilt: {task.value}")
        self.is_down = self.is_outdated = False

    def restore_dump(self) -> None:
        """Dump the database, and later restore that dump. The operator rebuilds it only if it is refused."""
        self.scheduler.sleep(self.random.random() * 10)
        with self.database.held():
            dumped = dump(self.database.catalogue)
        self.scheduler.sleep(self.random.choice((0.1, 1.0, 5.0, 30.0)))
        self._crash_servers()
        with self.database.held():
            with self.database.catalogue.reading() as connection:
                is_marked = position.position_of(connection) == outdated.newest_mark(self.store)
            if is_marked:  # otherwise, a fault has just kept the newest change from being marked
                self.trace("an old dump is restored")
                self.database.epoch += 1
                restore(self.database.catalogue, dumped)
            life, faults = self._new_life("operator")
            ports = self.ports_of(life, faults, Relay(self, faults))
            direct = replace(ports, catalogue=self.database.catalogue, store=lambda: self.store)
            self.is_outdated = outdated.is_outdated(direct)
        self.is_down = False
        if self.is_outdated:
            self.scheduler.sleep(30.0)
            self.lose_database()

    def _crash_servers(self) -> None:
        self.is_down = True
        for life in self.lives.values():
            life.dead = True
        self.scheduler.sleep(1.0)

    def end_faults(self) -> None:
        self.plan.is_over = True


class Relay:
    """The thread that sends a process's outbox after a commit; it ends with the process."""

    def __init__(self, cluster: Cluster, faults: Faults) -> None:
        self._cluster, self._faults = cluster, faults
        self._is_due = False
        self.ports: Ports | None = None

    def wake(self) -> None:
        self._is_due = True

    def run(self) -> None:
        scheduler = self._cluster.scheduler
        while True:
            scheduler.wait(lambda: self._is_due, 1e9)
            self._is_due = False
            try:
                while outbox.deliver(self.ports):  # type: ignore[arg-type]
                    pass
            except Unavailable:
                pass


class _Bus:
    def __init__(self, cluster: Cluster, faults: Faults) -> None:
        self._cluster, self._faults = cluster, faults

    def publish(self, sent: Sequence[Event]) -> list[bool]:
        self._faults.before("publish")
        return self._cluster.publish(self._faults, sent)


class _Line:
    """Connects the runner to the functions and the store, with faults."""

    def __init__(self, cluster: Cluster, faults: Faults) -> None:
        self._cluster, self._faults = cluster, faults

    def post(self, path: str, token: str, body: Mapping[str, Any]) -> tuple[int, Any]:
        self._call(f"post {path}", lambda: None)
        try:
            answer = self._cluster.ask("complete_job", f"/{path}", ANONYMOUS, body, token=token)
        except NoAnswer as error:
            raise ConnectionError("no answer") from error
        except PolyshareError as error:
            return error.status, error.message
        return (204, None) if answer is None else (200, msgspec.to_builtins(answer))

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        status, data = self._call("fetch", lambda: self._cluster.store.read(Signed(url, headers)))
        if data and not url.startswith("memory://inbox/") and self._cluster.plan.hits(self._cluster.plan.lost):
            data = bytes([data[0] ^ 1]) + data[1:]  # a bit flip in transit
        return data if status == 200 else None

    def put(self, url: str, headers: Mapping[str, str], data: bytes) -> None:
        signed = Signed(url, headers)
        status = self._call("upload", lambda: self._cluster.store.request("PUT", signed, data))
        if status != 200:
            raise ConnectionError(f"PUT was answered {status}")

    def _call(self, what: str, work: Callable[[], T]) -> T:
        try:
            return self._faults.call(what, work)
        except Unavailable as error:
            raise ConnectionError(error.message) from error


class _NoLine:
    """Servers only submit jobs and never run them."""

    def post(self, path: str, token: str, body: Mapping[str, Any]) -> tuple[int, Any]:
        raise AssertionError(path)

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        raise AssertionError(url)

    def put(self, url: str, headers: Mapping[str, str], data: bytes) -> None:
        raise AssertionError(url)


def _no_credentials(organisation: str, *_: object) -> Any:
    raise AssertionError(organisation)


@cache
def _shared_catalogue() -> SqlCatalogue:
    """One catalogue per operating system process, as its engine caches compiled statements."""
    return SqlCatalogue("sqlite://")


def _empty_catalogue() -> SqlCatalogue:
    catalogue = _shared_catalogue()
    restore(catalogue, {})
    return catalogue

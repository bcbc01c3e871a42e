"""The whole system on realistic fakes: every function, event and job step runs in one process, in memory."""

from __future__ import annotations

import asyncio
import hashlib
import importlib
import itertools
import json
from base64 import b64encode
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any, NoReturn

import msgspec
import sqlalchemy as sa

from harness.fakes.ledger import FakeLedger
from harness.fakes.runner import FakeRunner, entry_of
from harness.fakes.store import MemoryStore
from harness.paths import ROOT
from polyshare.core import api
from polyshare.core.domain.assets import ANONYMOUS, Caller, Role
from polyshare.core.domain.hashing import part_count, part_range
from polyshare.core.events import ROUTES, SWEEP_DUE, Event
from polyshare.errors import Invalid, NotFound, PolyshareError, Unauthenticated, Unavailable
from polyshare.registry.auth.tokens import TokenAuthenticator
from polyshare.registry.catalogue import outbox
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import stages
from polyshare.registry.context import Ports
from polyshare.registry.operations.recovery.outdated import check_database
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.ports import Bucket, Ledger, Signed, Store
from polyshare.registry.settings import Settings
from polyshare.registry.store.inbox import StoreInbox
from polyshare.registry.web.function import Function
from polyshare.registry.web.query import read_query
from polyshare.registry.web.route import Call
from polyshare.verify.ledger.record import trust_root_document

IMAGE = "oci:example.org/trainer@sha256:" + "5e" * 32
ALICE = Caller("alice", {"acme": Role.PUBLISHER})
BOB = Caller("bob", {"acme": Role.PUBLISHER})
READER = Caller("rita", {"acme": Role.READER})
ADMIN = Caller("ada", {"acme": Role.ADMIN})
CAROL = Caller("carol", {"other": Role.PUBLISHER})
DAVE = Caller("dave", {"third": Role.READER})
EVERYBODY = (ALICE, BOB, READER, ADMIN, CAROL, DAVE, ANONYMOUS)
STORE_ROLE = json.loads((ROOT / "infra/terraform/examples/aws/cloud/store-role.json").read_bytes())

Answered = tuple[int, Any]  # HTTP status, and the body or the error


class ManualClock:
    """A clock that only moves when a test sets it."""

    def __init__(self, start: float = 1_700_000_000.0) -> None:
        self.time = start

    def now(self) -> float:
        return self.time


class SeededRandom:
    """Unique bytes, reproducible from the seed."""

    def __init__(self, seed: object = 0) -> None:
        self._seed, self._count = seed, itertools.count()

    def bytes(self, count: int) -> bytes:
        return hashlib.shake_128(f"{self._seed}/{next(self._count)}".encode()).digest(count)


@cache
def function(name: str) -> Function:
    """Look up a function by name, as functions-framework does."""
    found: Function = importlib.import_module(f"functions.{name}.handler").function
    return found


def permitted(ports: Ports, name: str) -> Ports:
    """The ports of a function. As on a cluster, only the functions with the role `store` can use the store."""

    def refuse() -> Any:
        raise AssertionError(f"{name} uses the store: add it to store-role.json, and let it reach the store")

    return ports if name.replace("_", "-") in STORE_ROLE["accounts"] else replace(ports, store=refuse, inbox=refuse)


def serve(
    ports: Ports, name: str, path: str, caller: Caller, body: Any = None, *, key: str | None = None, token: str = ""
) -> Any:
    """POST to a function (GET without a body); returns the route's result and raises the operation's errors."""
    path, _, query = path.partition("?")
    method = "GET" if body is None else "POST"
    routes, names = function(name).find(path)
    route = routes[method]
    if route.auth == "user" and not caller.subject:
        raise Unauthenticated("this needs a token")
    parsed = None if route.body is None else api.decode(msgspec.json.encode(body), route.body)
    parameters = read_query(route.query, (pair.split("=", 1) for pair in query.split("&") if pair))
    answer = route.handler(Call(permitted(ports, name), caller, names, parameters, parsed, token, key))
    if asyncio.iscoroutine(answer):
        answer = asyncio.run(answer)
    if method == "POST":
        ports.wake()
    return answer.body  # type: ignore[union-attr]


def take_event(ports: Ports, name: str, event: Event) -> bool:
    """Pass an event to a function; True if it was accepted or permanently rejected (errors map as over HTTP)."""
    taker = function(name).on_event
    assert taker is not None
    try:
        taker(permitted(ports, name), event)
    except Unavailable:
        return False
    except PolyshareError:
        return True
    ports.wake()
    return True


class MemoryBus:
    """Queues events and delivers them on request, in the requested order."""

    def __init__(self) -> None:
        self.queue: list[tuple[str, Event]] = []  # (function, event)

    def publish(self, sent: Any) -> list[bool]:
        self.queue += [(name, event) for event in sent for name in ROUTES.get(event.type, ())]
        return [True] * len(sent)


@dataclass
class Files:
    """Files in memory, and their representation in API calls."""

    contents: Mapping[str, bytes]

    def listed(self, *, inline: bool = False) -> list[dict[str, Any]]:
        """`inline`: include their bytes."""
        listed = [file_json(path, data) for path, data in self.contents.items()]
        return [
            {**file, "data": b64encode(self.contents[file["path"]]).decode()} if inline else file for file in listed
        ]

    def parts(self, path: str) -> list[bytes]:
        data = self.contents[path]
        count = part_count(len(data))
        return [data[start : start + n] for start, n in (part_range(len(data), p + 1) for p in range(count))]


def file_json(path: str, data: bytes) -> dict[str, Any]:
    """{path, size, digest, parts?} of bytes."""
    return entry_of(path, data).to_json()


def settings_for(ledger: FakeLedger, **changes: Any) -> Settings:
    named: dict[str, Any] = {
        "database": "sqlite://",
        "s3_endpoint": "",
        "s3_access_key_file": "",
        "s3_secret_key_file": "",
        "functions_url": "http://functions.invalid/{function}",
        "event_token_file": "",
        "jwt_issuer": "",
        "jwks_file": "",
        "background": True,
        "trust_root": trust_root_document(ledger.trust_root()),
    }
    return Settings(**{**named, **changes})


class RunnerTransport:
    """Connects the fake runner to complete_job and the store, in this process."""

    def __init__(self, ports: Callable[[], Ports], store: MemoryStore) -> None:
        self._ports, self._store = ports, store

    def post(self, path: str, token: str, body: Mapping[str, Any]) -> Answered:
        try:
            answer = serve(self._ports(), "complete_job", f"/{path}", ANONYMOUS, body, token=token)
        except PolyshareError as error:
            return error.status, error.message
        return (204, None) if answer is None else (200, msgspec.to_builtins(answer))

    def get(self, url: str, headers: Mapping[str, str]) -> bytes | None:
        status, data = self._store.read(Signed(url, headers))
        return data if status == 200 else None

    def put(self, url: str, headers: Mapping[str, str], data: bytes) -> None:
        status = self._store.request("PUT", Signed(url, headers), data)
        if status != 200:
            raise ConnectionError(f"PUT was answered {status}")


@dataclass
class World:
    """The whole system in one process. `settle` runs all pending work."""

    seed: object = 0
    settings: dict[str, Any] = field(default_factory=dict)
    chain_id: int = 1337

    def __post_init__(self) -> None:
        self.clock = ManualClock()
        self.store = MemoryStore(self.clock)
        self.ledger = FakeLedger(now=self.clock.now, chain_id=self.chain_id)
        self.bus = MemoryBus()
        self.hosts = {"127.0.0.1": ["127.0.0.1"]}  # the only names that can be resolved
        self.runner = FakeRunner(RunnerTransport(lambda: self.ports, self.store), self.clock.now)
        settings = settings_for(self.ledger, **self.settings)
        self.catalogue = SqlCatalogue(settings.database)
        store: Store = self.store
        ledger: Ledger = self.ledger
        self.ports = Ports(
            settings=settings,
            authenticator=TokenAuthenticator(),
            catalogue=self.catalogue,
            bus=self.bus,
            store=lambda: store,
            inbox=lambda: StoreInbox(store),
            runner=lambda: self.runner,
            ledger=lambda: ledger,
            inbox_credentials=_no_credentials,
            clock=self.clock,
            random=SeededRandom(self.seed),
            holder="world",
            resolve=self.resolve,
        )
        check_database(self.ports)  # functions without the store wait for this

    def resolve(self, host: str) -> list[str]:
        if host not in self.hosts:
            raise OSError(f"unknown host {host}")
        return self.hosts[host]

    # --- client actions -------------------------------------------------------------------------------------------

    def post(
        self, name: str, path: str, body: Any, caller: Caller = ALICE, *, key: str | None = None, token: str = ""
    ) -> Any:
        self.clock.time += 0.01
        return serve(self.ports, name, path, caller, body, key=key, token=token)

    def get(self, name: str, path: str, caller: Caller = ALICE) -> Any:
        return serve(self.ports, name, path, caller)

    def upload(
        self, name: str, answer: Any, files: Files, caller: Caller = ALICE, only: set[str] | None = None
    ) -> None:
        """PUT the missing files; `only` restricts them."""
        for path in answer.missing:
            if only is not None and path not in only:
                continue
            for number, data in enumerate(files.parts(path), 1):
                part = {"path": path, "part": number, "sha256": hashlib.sha256(data).hexdigest()}
                signed = self.post(name, f"/{answer.id}/urls", {"parts": [part]}, caller).urls[0]
                if signed is not None:
                    assert self.store.request("PUT", Signed(signed.url, signed.headers), data) == 200

    def register(
        self, name: str, path: str, body: Any, files: Files, caller: Caller = ALICE, key: str | None = None
    ) -> api.Registered:
        answer = self.post(name, path, body, caller, key=key)
        if isinstance(answer, api.Uploading):
            self.upload(name, answer, files, caller)
            answer = self.post(name, f"/{answer.id}/confirm", {}, caller)
        assert isinstance(answer, api.Registered)
        return answer

    def dataset(
        self,
        contents: Mapping[str, bytes] | None = None,
        caller: Caller = ALICE,
        *,
        key: str | None = None,
        inline: bool = False,
        **more: Any,
    ) -> api.Registered:
        files = Files(contents or {"train/a.csv": b"1,2\n", "test/b.csv": b"3,4\n"})
        body = {"files": files.listed(inline=inline), **more}
        return self.register("register_dataset", "/", body, files, caller, key)

    def imported(
        self,
        contents: Mapping[str, bytes] | None = None,
        caller: Caller = ALICE,
        *,
        key: str | None = None,
        **more: Any,
    ) -> api.Registered:
        files = Files(contents or {"model.bin": b"weights"})
        return self.register("register_model", "/imported", {"files": files.listed(), **more}, files, caller, key)

    def model(
        self,
        dataset: str,
        caller: Caller = ALICE,
        *,
        source: Mapping[str, bytes] | None = None,
        key: str | None = None,
        **more: Any,
    ) -> api.Registered:
        files = Files(source or {})
        body = {"dataset": dataset, "image": IMAGE, "source": files.listed(), **more}
        return self.register("register_model", "/", body, files, caller, key)

    def declared(self, contents: Mapping[str, bytes], caller: Caller = ALICE) -> api.Uploading:
        """A private dataset whose files are not uploaded yet."""
        answer = self.post(
            "register_dataset", "/", {"files": Files(contents).listed(), "visibility": "private"}, caller
        )
        assert isinstance(answer, api.Uploading)
        return answer

    def govern(self, what: str, ref: str, body: Any, caller: Caller = ALICE) -> Any:
        return self.post("govern", f"/{ref}/{what}", body, caller)

    def drop(self, prefix: str, contents: Mapping[str, bytes], marker: bytes | None = b"{}") -> None:
        """Put files in the inbox, the marker last."""
        for path, data in contents.items():
            self.store.put(Bucket.INBOX, prefix + path, data)
        if marker is not None:
            self.clock.time += 1
            self.store.put(Bucket.INBOX, prefix + "dataset.json", marker)

    # --- platform actions -----------------------------------------------------------------------------------------

    def deliver(self) -> int:
        """Send the outbox and deliver each event to its functions; returns the number of events."""
        count = 0
        while outbox.deliver(self.ports) or self.bus.queue:
            queued, self.bus.queue = self.bus.queue, []
            for name, event in queued:
                count += 1
                assert take_event(self.ports, name, event), (name, event)
        return count

    def sweep(self) -> None:
        assert take_event(self.ports, "sweep", Event(SWEEP_DUE, self.ports.new_id()))

    def settle(self, *, sweeps: int = 0) -> None:
        """Deliver events and run jobs until none are left; then sweep and repeat, `sweeps` times."""
        for left in range(sweeps, -1, -1):
            while self.deliver() or self.runner.run_next():
                self.clock.time += 0.1
            if left:
                self.clock.time += 61.0
                self.sweep()

    def lose_database(self) -> None:
        """Delete the database; the process restarts with an empty one."""
        self.catalogue = SqlCatalogue("sqlite://")
        self.bus.queue = []
        self.ports = rebuilt_on(self.ports, self.catalogue)

    # --- inspection -----------------------------------------------------------------------------------------------

    def rows(self, query: sa.Select[Any]) -> list[sa.Row[Any]]:
        with self.catalogue.reading() as connection:
            return list(connection.execute(query))

    def row(self, table: sa.Table, key: str) -> sa.Row[Any]:
        with self.catalogue.reading() as connection:
            return connection.execute(sa.select(table).where(table.c.id == key)).one()

    def stages_of(self, asset: str) -> list[str]:
        return [row.stage for row in self.rows(sa.select(stages).where(stages.c.asset == asset).order_by(stages.c.row))]

    def readers(self, asset: str) -> set[str]:
        """The subjects among EVERYBODY who can fetch the asset."""
        found = set()
        for caller in EVERYBODY:
            with suppress(NotFound):
                self.get("fetch_asset", f"/{asset}", caller)
                found.add(caller.subject)
        return found


def unavailable(*arguments: object, **options: object) -> NoReturn:
    """Replaces a port's method during an outage."""
    raise Unavailable("the service does not answer")


def listed_for(world: World, asset: str) -> set[str]:
    """The subjects among EVERYBODY whose catalogue lists the asset."""
    listed = {one.subject: {found.id for found in world.get("catalogue", "/", one).assets} for one in EVERYBODY}
    return {subject or "anybody" for subject, ids in listed.items() if asset in ids}


def rebuilt(world: World) -> World:
    """The world after it has lost its database and rebuilt it from the journal."""
    world.lose_database()
    rebuild(world.ports)
    return world


def rebuilt_on(ports: Ports, catalogue: SqlCatalogue, **changes: Any) -> Ports:
    """The same process with another catalogue and, optionally, other ports."""
    return replace(ports, catalogue=catalogue, **changes)


def _no_credentials(organisation: str, *_: object) -> api.InboxCredentials:
    raise Invalid(f"{organisation} needs no inbox key here")

"""Starts and stops the embedded stack: object store, chain, functions and job runner, in order of dependency."""

from __future__ import annotations

import json
import os
import subprocess
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from typing import Any

from polyshare.core.domain.job import PERSONAL_USER
from polyshare.errors import Conflict, Misconfigured, Mismatch, PolyshareError, Unavailable
from polyshare.registry.bootstrap import build, check_store, open_store
from polyshare.registry.catalogue import SqlCatalogue, set_compared
from polyshare.registry.ledger import NodeFolder
from polyshare.registry.operations import OutdatedDatabase, check_database, start_time
from polyshare.registry.settings import Settings
from polyshare.registry.store import LOOK_SECONDS, Guard, InboxGate, Reserve, StaticCredentials, UrlSigner
from polyshare.runner.sandbox import TRUST_ALL
from polyshare.stack.embedded import caddy
from polyshare.stack.embedded.caddy import SiteAddress
from polyshare.stack.embedded.choices import (
    CHOICES,
    OWN,
    OWN_STORES,
    check_database_file,
    check_same_store,
    own_parts,
)
from polyshare.stack.embedded.data_folder import (
    check_space,
    release_reserve,
)
from polyshare.stack.embedded.issuer import issuer_url
from polyshare.stack.folder.earlier_format import leave_earlier_format
from polyshare.stack.folder.formats import write_format
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json, write_json
from polyshare.stack.folder.migration import migrate
from polyshare.stack.ledger import node
from polyshare.stack.seaweedfs import weed
from polyshare.stack.supervision import listening, start_part
from polyshare.stack.supervision.processes import Service, Spawn, Supervisor
from polyshare.stack.supervision.timer import Timer, post_sweep
from polyshare.verify.ledger import Rpc, check_trust_root, newest_header, read_trust_root, trust_root_document

_STORE_SETTINGS = ("s3_", "bucket_", "store_")
_CHECKPOINT_SECONDS = 60.0
_LOG_SECONDS = 10.0
_DEPLOY_SECONDS = 120.0


@dataclass
class Stack:
    """The stack of one data folder.

    Lock the folder with `hold_data_folder` first, and use this class only in the main thread.
    """

    layout: Layout
    functions_port: int = 0
    address: SiteAddress | None = None  # for other machines
    say: Callable[[str], None] = lambda text: None

    def __post_init__(self) -> None:
        self.keyring = Keyring(self.layout)
        self.supervisor = Supervisor(self.layout.log, on_change=self._write_stack, say=self.say)
        self._timer = Timer()
        named = {name: os.environ.get(f"POLYSHARE_{name.upper()}") for name in CHOICES}
        self._chosen = {name: value for name, value in named.items() if value is not None}
        self._ready = False
        self._node = NodeFolder.of(self.layout.data)
        self._log = self._node.log
        self.ports: dict[str, int] = {}
        self.reserve = Reserve(self.layout.volumes)
        self._guard: Guard | None = None

    @property
    def functions_url(self) -> str:
        return f"http://{listening.HOST}:{self.functions_port}/{{function}}"

    @property
    def has_embedded_store(self) -> bool:
        return not any(name in self._chosen for name in OWN_STORES)

    @property
    def _is_shared(self) -> bool:
        return self.address is not None or "oidc_issuer" in self._chosen

    def migrate(self) -> None:
        """Migrate an existing registry. Raises Misconfigured if its database is missing, and as `migrate` does."""
        if self.layout.retired.exists():
            raise Conflict(
                f"the registry in {self.layout.data} was retired by its last backup: restore that backup"
                " (docs/stores.md#move-to-another-store)"
            )
        check_same_store(self.layout, self._chosen.get("store_url", ""))
        database = self._chosen.get("database", f"sqlite:///{self.layout.database}")
        if self.layout.trust_root.exists() and "database" not in self._chosen:
            check_database_file(self.layout)
        if "database" in self._chosen or self.layout.trust_root.exists():
            migrate(self.layout, database, has_own_store=not self.has_embedded_store, say=self.say)
            _forget_comparison(database)

    def leave_earlier_format(self) -> None:
        """Saves a data folder of an earlier format, and marks it as current, without migrating the database.

        A rebuild uses this, because it replaces the database. Call this before `start_servers`.
        """
        self._chosen = own_parts(self.layout) | self._chosen
        database = self._chosen.get("database", f"sqlite:///{self.layout.database}")
        leave_earlier_format(self.layout, database, has_own_store=not self.has_embedded_store, say=self.say)

    def start(self) -> None:
        """Migrate the registry, and start all services. Raises as `migrate` does, and Unavailable."""
        self.migrate()
        servers = self._prepare()
        if self.layout.trust_root.exists():  # all settings are known, so all services can start at once
            self._write_settings()
            self.supervisor.start(*servers, self._functions(), self._runner())
            self._check_chain()
        else:
            self._initialise(servers)
            self._write_settings()
            self.supervisor.start(self._functions(), self._runner())
        settings = Settings.read({"POLYSHARE_SETTINGS": str(self.layout.settings)})
        _prepare_registry(settings, has_own_store=not self.has_embedded_store)
        token = self.keyring.read("event_token")
        if self.address is not None:
            self.supervisor.start(caddy.service(self.layout, self.address, self.ports, self.functions_port))
        self._timer.every(max(settings.sweep_seconds, 0.1), lambda: post_sweep(self.functions_url, token))
        self._timer.every(_CHECKPOINT_SECONDS, self._checkpoint)
        self._timer.every(_LOG_SECONDS, self._sign_newest_block)
        if self.has_embedded_store:
            self._start_guard(settings)

    def tick(self) -> None:
        """Keep the services running. Call this several times a second."""
        if self._guard is not None and self._guard.store_needs_restart.is_set():
            self._guard.store_needs_restart.clear()
            self.supervisor.kill("store", "ran out of disk space")  # this loses nothing, and is faster than a stop
        self.supervisor.tick()

    def start_servers(self) -> None:
        """Start only the store and the chain of an existing stack. It keeps its own store and database."""
        if not self.layout.trust_root.exists():
            raise Misconfigured(f"there is no stack in {self.layout.data}: set its folder with --data")
        self._chosen = own_parts(self.layout) | self._chosen
        check_same_store(self.layout, self._chosen.get("store_url", ""))
        self.supervisor.start(*self._prepare())
        self._check_chain()
        self._create_buckets()
        self._write_settings()

    def serve(self) -> None:
        """Mark the stack as running in its data folder."""
        self._ready = True
        self._write_stack()

    def stop(self) -> None:
        """Stop all services. The functions stop first and finish their requests; the chain saves a checkpoint."""
        self._timer.stop()
        release_reserve(self.layout)
        for name in ("caddy", "functions", "runner", "chain", "store"):
            self.supervisor.stop(name)
        if self.ports:
            weed.remove_sockets(self.ports)
        if self.layout.stack.exists():
            write_json(self.layout.stack, {"url": self.functions_url, "running": False})

    def _start_guard(self, settings: Settings) -> None:
        keys = StaticCredentials(self.keyring.read("s3_access_key"), self.keyring.read("s3_secret_key"))
        gate = InboxGate(UrlSigner(settings.s3_endpoint, settings.s3_region, keys), settings.bucket_inbox)
        self._guard = Guard(self.reserve, gate, self.say)
        self._guard.look()
        self._timer.every(LOOK_SECONDS, self._guard.look)

    def _write_stack(self) -> None:
        if self._ready:
            state = {
                "url": self.functions_url,
                "running": True,
                "pid": os.getpid(),
                "pids": self.supervisor.pids(),
                "ports": {**self.ports, "functions": self.functions_port},
                "trust_root": read_json(self.layout.trust_root),
                "store": self._chosen.get("store_url") or self._storage()["s3_endpoint"],
                "issuer": issuer_url(self.functions_url),
                "log": str(self.layout.log),
            }
            write_json(self.layout.stack, state)

    def _prepare(self) -> list[Service]:
        """Create folders, secrets and ports; return the services of store and chain, not started yet."""
        os.umask(0o077)  # new files, including logs, are readable only by their owner
        self.layout.make()
        check_space(self.layout)
        self.keyring.make()
        self.ports = listening.inner_ports(self.layout, weed.PORTS)
        if not self.has_embedded_store:
            return [self._chain()]
        return [weed.service(self.layout, self.keyring, self.ports, self.functions_url), self._chain()]

    def _storage(self) -> dict[str, str]:
        """The settings of the object store."""
        if not self.has_embedded_store:
            chosen = self._chosen.items()
            return {"s3_endpoint": ""} | {name: value for name, value in chosen if name.startswith(_STORE_SETTINGS)}
        return {
            "s3_endpoint": weed.endpoint(self.ports),
            "s3_region": weed.REGION,
            "s3_folder": str(self.layout.volumes),
            "s3_access_key_file": str(self.keyring.path("s3_access_key")),
            "s3_secret_key_file": str(self.keyring.path("s3_secret_key")),
            **{f"bucket_{name}": bucket for name, bucket in weed.BUCKETS.items()},
        }

    def _create_buckets(self, *, check: bool = False) -> None:
        storage: dict[str, Any] = self._storage()
        others: Any = dict.fromkeys(("database", "functions_url", "event_token_file", "jwt_issuer", "jwks_file"), "")
        settings = Settings(**storage, **others)
        open_store(settings).create_buckets()
        if check:
            check_store(settings)

    def _write_settings(self) -> None:
        settings = {
            "database": f"sqlite:///{self.layout.database}",
            **self._storage(),
            "ledger_rpc": self._node.url,
            "ledger_public_rpc": self.functions_url.format(function="ledger"),
            "ledger_key_file": str(self._node.writer_key),
            "trust_root": self._trust_root(),
            "background": True,
            "runner": "local",
            "runner_spool": str(self.layout.runner),
            "functions_url": self.functions_url,
            "event_token_file": str(self.keyring.path("event_token")),
            "jwt_issuer": issuer_url(self.functions_url),
            "jwks_file": str(self.layout.jwks),
            "data": str(self.layout.data),
        }
        if not self._is_shared:
            settings["personal_user"] = PERSONAL_USER
        if self.address is not None:
            url = self.address.url
            settings |= {
                "public_url": url + "/{function}",
                "s3_public_endpoint": url,
                "ledger_public_rpc": url + "/ledger",
                "client_address_header": "X-Forwarded-For",  # Caddy replaces the one that a client sends
            }
            if self.address.certificate == "internal":
                settings["authority_file"] = str(caddy.authority_path(self.layout))
            if not self.has_embedded_store:
                settings["s3_public_endpoint"] = ""
        settings |= self._chosen
        write_json(self.layout.settings, {**settings, "own": [name for name in OWN if name in self._chosen]})
        # Reports a wrong setting to the operator now, instead of in a log.
        Settings.read({"POLYSHARE_SETTINGS": str(self.layout.settings)})

    def _chain(self) -> Service:
        self._node.path.mkdir(mode=0o700, parents=True, exist_ok=True)

        def start(spawn: Spawn) -> subprocess.Popen[bytes]:
            return node.start(self._node, spawn=spawn, is_shared=self._is_shared)

        return Service("chain", start, ready=self._chain_answers, folder=self._node.path, stopping=self._checkpoint)

    def _chain_answers(self) -> bool:
        try:
            with Rpc(self._node.url, timeout=5) as rpc:
                return bool(rpc.call("eth_chainId"))
        except PolyshareError:
            return False

    def _checkpoint(self) -> None:
        try:
            with Rpc(self._node.url, timeout=60) as rpc:
                node.checkpoint(rpc, self._node)
        except (PolyshareError, OSError) as error:
            self.say(f"could not save a checkpoint of the chain: {error}. No data is lost: the journal is complete")

    def _sign_newest_block(self) -> None:
        """Add the chain's newest block to its log, so that it is vouched for even if nobody asks for a proof."""
        try:
            with Rpc(self._node.url, timeout=10) as rpc:
                self._log.prove(self._log.header_for(newest_header(rpc).encoded))
        except (PolyshareError, OSError) as error:
            self.say(f"could not sign the chain's newest block: {error}")

    def _trust_root(self) -> dict[str, Any]:
        """The contracts, and the log that vouches for the chain's blocks."""
        contracts = read_trust_root(read_json(self.layout.trust_root) or {})
        return trust_root_document(replace(contracts, finality=self._log.trust()))

    def _check_chain(self) -> None:
        """Raises Misconfigured if the chain's contracts do not match the trust root of this folder."""
        try:
            check_trust_root(self._node.url, read_trust_root(read_json(self.layout.trust_root) or {}))
        except Mismatch as error:
            raise Misconfigured(
                f"the chain in {self.layout.data} does not match its trust root: {error.message}. Restore its `ledger`"
                " folder from a backup, or start a new stack in another --data folder"
            ) from error

    def _initialise(self, servers: list[Service]) -> None:
        """Start the servers, and create buckets and contracts. The trust root is written last, and marks the end."""
        command = [*start_part.COMMAND, "polyshare.stack.embedded.deploy", str(self.layout.data)]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, env=_environ(), stdin=pipe, stdout=pipe, stderr=pipe, text=True) as deploying:
            try:
                self.supervisor.start(*servers)
                self._create_buckets(check=not self.has_embedded_store)
                trust_root, errors = deploying.communicate("\n", timeout=_DEPLOY_SECONDS)
            finally:
                deploying.kill()
        if deploying.returncode != 0:
            raise Unavailable("the contracts could not be deployed:", *errors.strip()[-2000:].split("\n"))
        if "database" not in self._chosen:
            self.layout.database.touch(mode=0o600)
        write_format(self.layout)
        write_json(self.layout.trust_root, json.loads(trust_root))

    def _functions(self) -> Service:
        command = [*start_part.COMMAND, "uvicorn", "--factory", "polyshare.stack.embedded.app:create"]
        command += ["--host", listening.HOST, "--port", str(self.functions_port), "--log-level", "warning"]
        command += ["--http", "polyshare.core.http.connection:LimitedProtocol"]
        command += ["--no-access-log", "--no-server-header", "--no-proxy-headers", "--timeout-graceful-shutdown", "10"]
        health = self.functions_url.format(function="query_status") + "/healthz"
        return Service(
            "functions",
            lambda spawn: spawn(command, _environ(POLYSHARE_SETTINGS=str(self.layout.settings))),
            ready=lambda: listening.answers(health),
            folder=self.layout.data,
            stop_seconds=15,
        )

    def _runner(self) -> Service:
        command = [*start_part.COMMAND, "polyshare.runner.jobs.local", "--spool", str(self.layout.runner)]
        command += ["--cache", str(self.layout.environments)]
        environ = {name: value for name, value in _environ().items() if not name.startswith(("AZURE_", "GOOGLE_"))}
        environ[TRUST_ALL] = os.environ.get(TRUST_ALL, "")
        return Service(
            "runner",
            lambda spawn: spawn(command, environ),
            ready=lambda: True,
            folder=self.layout.data,
            stop_seconds=40,
        )


def _forget_comparison(database: str) -> None:
    """Makes the functions compare the database with the journal again.

    The database may have been replaced since the last start.
    """
    with closing(SqlCatalogue(database)) as catalogue, catalogue.transaction() as connection:
        set_compared(connection, None)


def _prepare_registry(settings: Settings, *, has_own_store: bool) -> None:
    """Compares the database with the journal, and initialises the inbox of an operator's own store.

    Raises OutdatedDatabase. If the store is unavailable, the start continues, and the functions wait for the comparison
    instead.
    """
    with closing(build(settings)) as ports:
        try:
            check_database(ports)
            if has_own_store:  # its users need no key of ours, so their files can arrive before the first sweep
                with suppress(Misconfigured):  # the registry also works without its inbox
                    start_time(ports)
        except OutdatedDatabase:
            raise
        except Unavailable:
            pass


def _environ(**more: str) -> dict[str, str]:
    """This process's environment without AWS credentials and polyshare settings."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "POLYSHARE_"))}
    return {**kept, **more}

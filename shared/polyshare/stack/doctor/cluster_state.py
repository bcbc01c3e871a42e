"""Checks of `doctor --cluster` on the state behind the functions: database, buckets, ledger."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import replace
from typing import Protocol

import sqlalchemy as sa

from polyshare.core.advice.finding import Finding
from polyshare.errors import Conflict, PolyshareError
from polyshare.registry.bootstrap import bucket_names, build
from polyshare.registry.catalogue import REVISION, make_engine, revision_of
from polyshare.registry.operations import is_outdated
from polyshare.registry.settings import Settings
from polyshare.registry.store import Service, as_store, probe_store
from polyshare.stack.doctor.attempt import attempt
from polyshare.stack.doctor.machine import older_translations
from polyshare.stack.doctor.parts import check_ledger_client, check_support
from polyshare.verify.ledger import Rpc, check_trust_root, read_trust_root

_OLD_BLOCK = 120.0  # seconds


class Servers(Protocol):
    """A way to reach the servers that the functions' settings name."""

    @property
    def settings(self) -> Settings: ...

    @property
    def namespace(self) -> str: ...

    def database_url(self) -> AbstractContextManager[str]: ...

    def store(self) -> AbstractContextManager[Service]: ...

    def node_url(self, url: str) -> AbstractContextManager[str]: ...


def examine_state(servers: Servers) -> Iterator[Finding]:
    """All checks. Raises nothing: a check that fails is a finding."""
    for check in (database, buckets, journal, ledger):
        yield from attempt(check.__name__, check(servers))


def database(servers: Servers) -> Iterator[Finding]:
    with servers.database_url() as url:
        engine = make_engine(url, pool=1)
        try:
            with engine.connect() as connection:
                found = revision_of(connection)
                yield from older_translations(connection)
                if connection.dialect.name == "postgresql":
                    yield from check_support("PostgreSQL", connection.scalar(sa.text("SHOW server_version")))
        except sa.exc.DBAPIError as error:
            advice = "check that the server runs, its log, and the password in its Secret"
            yield Finding("database", False, str(error.orig).strip(), advice)
            return
        except Conflict as error:
            yield Finding("database", False, error.message, "see docs/upgrade.md")
            return
        finally:
            engine.dispose()
    well = found is not None and found >= REVISION
    advice = "back it up as in docs/upgrade.md, and run the image functions with polyshare.catalogue upgrade"
    yield Finding("database", well, f"revision {found}, this release needs {REVISION}", advice)


def buckets(servers: Servers) -> Iterator[Finding]:
    settings = servers.settings
    with servers.store() as store:
        is_complete = True
        for bucket, name in bucket_names(settings).items():
            setting = "STORE_URL" if settings.store_url else f"BUCKET_{bucket.upper()}"
            advice = f"check that the store runs, and the permissions; or set POLYSHARE_{setting}"
            try:
                yield Finding(f"bucket {name}", True, store.describe(bucket), advice)
            except PolyshareError as error:
                is_complete = False
                yield Finding(f"bucket {name}", False, error.message, advice)
        if is_complete:
            try:
                yield Finding("object store", True, f"has the required features; {probe_store(store)}")
            except PolyshareError as error:
                yield Finding("object store", False, error.message, "change its settings, or use another store")


def journal(servers: Servers) -> Iterator[Finding]:
    """Reports a database that is older than the journal. The other checks report a database that can't be read."""
    with suppress(PolyshareError), servers.database_url() as url, servers.store() as store:
        near = replace(servers.settings, database=url, background=False)
        with closing(replace(build(near), store=lambda: as_store(store))) as ports:
            is_behind = is_outdated(ports)
        if is_behind:
            advice = f"kubectl -n {servers.namespace} create job --from=cronjob/rebuild rebuild-1"
            yield Finding("journal", False, "the database is empty, or older than the journal", advice)


def ledger(servers: Servers) -> Iterator[Finding]:
    settings = servers.settings
    advice = (
        "check that most validators run, and that POLYSHARE_LEDGER_RPC and POLYSHARE_TRUST_ROOT belong to one chain"
    )
    clients: set[str] = set()
    for number, url in enumerate(settings.ledger_rpc.split(","), 1):
        name = f"ledger node {number}"
        try:
            with servers.node_url(url) as near:
                check_trust_root(near, read_trust_root(settings.trust_root))
                with Rpc(near, timeout=10) as rpc:
                    block = rpc.call("eth_getBlockByNumber", "latest", False)
                    with suppress(PolyshareError):  # a node may not offer the method
                        clients.add(str(rpc.call("web3_clientVersion")))
        except PolyshareError as error:
            yield Finding(name, False, error.message, advice)
            continue
        age = time.time() - int(block["timestamp"], 16)
        found = f"block {int(block['number'], 16)}, {max(age, 0):.0f} s old; its contracts match the trust root"
        yield Finding(name, age < _OLD_BLOCK, found, advice)
    warnings = [warning for client in sorted(clients) for warning in check_ledger_client(client)]
    yield from dict.fromkeys(warnings)  # nodes with other names can have the same version

"""A function in a separate process, as in its image: it reports readiness and shuts down without losing work."""

from __future__ import annotations

import hashlib
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any

import httpx
import pytest
import sqlalchemy as sa

from harness.servers import seaweedfs
from harness.servers.http_server import QuietHandler, listening
from harness.servers.postgres_server import MakeDatabase
from harness.servers.served import TOKEN, FunctionHost, Served
from harness.worlds.ledger_world import Assets, chain, states
from polyshare.core.domain.hashing import digest_bytes
from polyshare.core.events import ASSET_REGISTERED
from polyshare.registry.catalogue import migrate, tables
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.stack.seaweedfs import weed
from polyshare.verify.ledger.record import trust_root_document

BYTES = b"1,2\n3,4\n"


class Gate:
    """A TCP proxy that holds back chunks containing a given text until the gate is opened."""

    def __init__(self, port: int, words: bytes) -> None:
        self._to, self._words = port, words
        self.reached, self.opened = threading.Event(), threading.Event()
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        while True:
            client, _ = self._listener.accept()
            server = socket.create_connection(("127.0.0.1", self._to))
            for source, target in ((client, server), (server, client)):
                threading.Thread(target=self._carry, args=(source, target), daemon=True).start()

    def _carry(self, source: socket.socket, target: socket.socket) -> None:
        with target, suppress(OSError):  # the other direction's thread may have closed the source
            while data := source.recv(65536):
                if self._words in data:
                    self.reached.set()
                    self.opened.wait(60)
                target.sendall(data)


@contextmanager
def taker() -> Iterator[tuple[str, list[dict[str, Any]]]]:
    """A server that accepts every event: its URL and the received events."""
    taken: list[dict[str, Any]] = []

    class Take(QuietHandler):
        def do_POST(self) -> None:
            taken.append(json.loads(self.rfile.read(int(self.headers["content-length"]))))
            self.send_response(204)
            self.end_headers()

    with listening(Take) as url:
        yield url + "/{function}", taken


def declare(served: Served, headers: Mapping[str, str], store: int) -> str:
    """Declare a dataset and upload its files; return its id."""
    digest = str(digest_bytes(BYTES))
    declared = {"files": [{"path": "a.csv", "size": len(BYTES), "digest": digest}], "name": "digits"}
    answer = httpx.post(served.url, json=declared, headers=headers, timeout=60)
    assert answer.status_code == 202, answer.text
    (signed,) = answer.json()["urls"].values()
    assert f":{store}/" in signed["url"]
    put = httpx.put(signed["url"], content=BYTES, headers=signed["headers"])
    assert put.status_code == 200, put.text
    return str(answer.json()["id"])


def test_sigterm_during_a_registration_lets_it_finish(host: FunctionHost) -> None:
    with seaweedfs.serving(host.folder / "stack") as server, taker() as (functions_url, taken):
        server.store()
        store, keyring = int(server.endpoint.rpartition(":")[2]), server.keyring
        gate = Gate(store, b"PUT /" + weed.BUCKETS["journal"].encode())
        host.settings |= {
            "s3_endpoint": f"http://127.0.0.1:{gate.port}",
            "s3_public_endpoint": f"http://127.0.0.1:{store}",
            "s3_access_key_file": str(keyring.path("s3_access_key")),
            "s3_secret_key_file": str(keyring.path("s3_secret_key")),
            **{f"bucket_{name}": bucket for name, bucket in weed.BUCKETS.items()},
            "functions_url": functions_url,
        }
        headers = {"authorization": f"Bearer {host.bearer}"}
        with host.serve("register_dataset") as served:
            asset = declare(served, headers, store)
            answers: list[httpx.Response] = []
            confirming = threading.Thread(
                target=lambda: answers.append(httpx.post(f"{served.url}/{asset}/confirm", headers=headers, timeout=60))
            )
            confirming.start()
            assert gate.reached.wait(30), served.log.read_text()
            served.process.send_signal(signal.SIGTERM)
            refused_by = time.monotonic() + 5
            while True:
                try:
                    refused = httpx.get(f"{served.url}/readyz")
                    assert refused.status_code == 503 or time.monotonic() < refused_by
                except httpx.TransportError:  # refused, or closed at the same moment
                    break
            assert served.process.poll() is None
            gate.opened.set()
            confirming.join(30)
            assert [(answer.status_code, answer.json()["id"]) for answer in answers] == [(201, asset)]
            assert served.process.wait(30) == 0
            assert served.lines()[-1]["message"] == "ended"
        assert [(event["type"], event["subject"]) for event in taken] == [(ASSET_REGISTERED, asset)]
        catalogue = SqlCatalogue(host.settings["database"])
        with catalogue.reading() as connection:
            assert connection.scalar(sa.select(tables.assets.c.state)) == "registered"
            assert connection.scalar(sa.select(sa.func.count()).select_from(tables.outbox)) == 0
        written = served.log.read_text()
        for secret in (TOKEN, host.bearer, keyring.read("s3_secret_key"), "X-Amz-Signature"):
            assert secret not in written


def test_undelivered_event_stays_in_the_outbox_at_shutdown(host: FunctionHost) -> None:
    catalogue = SqlCatalogue(host.settings["database"])
    with host.serve("anchor") as served:
        with catalogue.transaction() as connection:
            row = {"id": "e", "type": ASSET_REGISTERED, "subject": "s", "data": {}, "at": 0.0, "due": 0.0}
            connection.execute(tables.outbox.insert().values(row))
        assert served.event().status_code == 204  # wakes the relay
        served.process.send_signal(signal.SIGTERM)
        assert served.process.wait(20) == 0
    with catalogue.reading() as connection:
        left = connection.execute(sa.select(tables.outbox)).one()
    assert left.attempts >= 1


def test_sigterm_during_anchoring_releases_the_lease(host: FunctionHost) -> None:
    catalogue = SqlCatalogue(host.settings["database"])
    with chain(host.folder / "ledger") as ledger:
        host.settings |= {
            "ledger_rpc": ledger.rpc.url,
            "ledger_key_file": str(ledger.folder.writer_key),
            "trust_root": json.dumps(trust_root_document(ledger.trust_root)),
        }
        assets = Assets(ledger.trust_root)
        entry = assets.record(parents=0)
        assets.want(entry)
        assets.fill(catalogue)
        nonce = int(ledger.rpc.call("eth_getTransactionCount", "0x" + ledger.writer.address.hex(), "latest"), 16)
        ledger.rpc.call("evm_setAutomine", False)
        with host.serve("anchor") as served:
            answers: list[httpx.Response] = []
            anchoring = threading.Thread(target=lambda: answers.append(served.event()))
            anchoring.start()
            until = time.monotonic() + 30
            while not _count(catalogue, tables.transactions):
                assert time.monotonic() < until, served.log.read_text()
                time.sleep(0.05)
            served.process.send_signal(signal.SIGTERM)
            assert served.process.wait(20) == 0
            anchoring.join(10)
            assert (answers[0].status_code, answers[0].headers["retry-after"]) == (503, "1")
        with catalogue.reading() as connection:
            assert connection.scalar(sa.select(tables.leases.c.expires)) == 0
        ledger.rpc.call("evm_setAutomine", True)
        ledger.rpc.call("evm_mine")
        with host.serve("anchor") as served:
            assert served.event().status_code == 204
        assert set(states(catalogue).values()) == {"done"}
        after = int(ledger.rpc.call("eth_getTransactionCount", "0x" + ledger.writer.address.hex(), "latest"), 16)
        assert after - nonce == 1
        assert ledger.ledger().asset(assets.address(entry)).code


def _count(catalogue: SqlCatalogue, table: sa.Table) -> int:
    with catalogue.reading() as connection:
        return connection.scalar(sa.select(sa.func.count()).select_from(table)) or 0


def test_shutdown_answers_waiting_clients_immediately(host: FunctionHost) -> None:
    catalogue = SqlCatalogue(host.settings["database"])
    with catalogue.transaction() as connection:
        row = {"id": "0199f3a1-5c3e-7b02-9c55-0d8f6f2f1a11", "kind": 1, "organisation": "acme", "owner": "alice"}
        connection.execute(
            tables.assets.insert().values(visibility="public", state="registered", created=1.0, fields={}, **row)
        )
    with host.serve("query_status") as served:
        answers: list[httpx.Response] = []
        asking = threading.Thread(
            target=lambda: answers.append(httpx.get(f"{served.url}/{row['id']}?wait=30&since=0", timeout=60))
        )
        asking.start()
        time.sleep(1.5)
        began = time.monotonic()
        served.process.send_signal(signal.SIGTERM)
        assert served.process.wait(20) == 0
        asking.join(10)
        assert answers[0].status_code == 200
        assert time.monotonic() - began < 5


def test_server_waits_for_database_migration(host: FunctionHost, empty_database: MakeDatabase) -> None:
    url = empty_database()
    if not url.startswith("postgresql"):
        pytest.skip("SQLite's tables are made when they are first needed")
    host.settings["database"] = url
    with host.serve("catalogue") as served:
        assert httpx.get(f"{served.url}/readyz").text == "waits for database"
        migrate.upgrade(url)
        until = time.monotonic() + 10
        while httpx.get(f"{served.url}/readyz").status_code != 200:
            assert time.monotonic() < until, served.log.read_text()
            time.sleep(0.2)
        assert "not migrated" in served.lines()[0]["message"] or "revision None" in served.lines()[0]["message"]


@pytest.mark.parametrize(
    ("environ", "named"),
    [({"FUNCTION_TARGET": "no_such"}, "FUNCTION_TARGET is 'no_such'"), ({"PORT": "http"}, "PORT is 'http'")],
)
def test_invalid_settings_are_reported(environ: dict[str, str], named: str) -> None:
    given = {**os.environ, "FUNCTION_TARGET": "catalogue", **environ}
    done = subprocess.run(
        [sys.executable, "-m", "polyshare.registry.web.serve"],
        env=given,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 78
    assert named in json.loads(done.stdout)["message"]


def test_log_lines_are_json_with_a_trace_id(host: FunctionHost) -> None:
    trace = hashlib.md5(b"some").hexdigest()
    with host.serve("catalogue") as served:
        httpx.get(served.url, headers={"traceparent": f"00-{trace}-b7ad6b7169203331-01"})
        httpx.get(f"{served.url}/x/y/z?token=secret")
        (found, lost) = served.lines()
    assert (found["message"], found["trace_id"], found["function"], found["status"]) == (
        "GET /",
        trace,
        "catalogue",
        200,
    )
    assert lost["status"] == 404
    assert "secret" not in json.dumps(lost)

"""Registries of format 1, run by release 298dfcf and then by this one: embedded, and in parts as on a cluster."""

from __future__ import annotations

import hashlib
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from importlib.metadata import distributions
from pathlib import Path
from typing import Any

from harness.machines.machine import Machine, choose_port
from harness.machines.releases import RELEASES, checkout, environ
from harness.paths import BIN, CACHE
from harness.servers.postgres_server import Server
from harness.waiting import wait_until
from polyshare.registry.bootstrap import open_store
from polyshare.registry.format_1.former import Former
from polyshare.registry.ledger.keys import load_key
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings
from polyshare.registry.store.s3 import S3Store
from polyshare.stack.folder.layout import read_json, write_json
from polyshare.stack.ledger.anvil import ensure_anvil
from polyshare.stack.supervision.timer import Timer, post_sweep


class Embedded:
    """`old` and `new` run the two releases. Users have the profiles `me.json` and `partner.json` of the old one."""

    def __init__(self, home: Path) -> None:
        self.home = home
        self.old, self.new = Machine(home, **environ(RELEASES[1])), Machine(home)
        self.old.environ["PATH"] += f"{os.pathsep}{ensure_anvil().parent}"  # that release does not download it
        self.old.environ["PYTHONPATH"] += f"{os.pathsep}{_dropped_packages()}"
        self.old_database = f"sqlite:///{self.old.layout.database}"
        self.options: list[str] = []  # of polyshare upgrade

    def start_old(self) -> None:
        self.old.up()
        self.old.polyshare("login", "--save", "me.json")
        self.old.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "partner.json")
        self.old.environ["POLYSHARE_CONFIG"] = str(self.home / "me.json")

    @contextmanager
    def stopping_old(self) -> Iterator[None]:
        """Run no jobs in this block, and stop after it."""
        supervisor = self.old.supervisor()
        assert supervisor is not None
        with self.old.without("runner"):
            yield
            supervisor.terminate()
        self.old.wait_until_dead()

    def start_new(self) -> None:
        self.new.up()

    def rebuild(self) -> None:
        self.new.polyshare("down")
        self.new.polyshare("rebuild")
        self.new.up()

    def store(self) -> S3Store:
        return open_store(Settings.read({"POLYSHARE_SETTINGS": str(self.new.layout.settings)}))

    def old_data(self) -> object:
        """A fingerprint of the old registry."""
        data = self.old.layout.data
        folder = data / "format-1" if (data / "format-1").exists() else data
        paths = [path for name in ("store/**/*", "ledger/**/*", "catalogue.*") for path in folder.glob(name)]
        return {one.relative_to(folder): hashlib.sha256(one.read_bytes()).digest() for one in paths if one.is_file()}

    def python(self, machine: Machine, *arguments: str) -> None:
        subprocess.run([sys.executable, *arguments], env=machine.environ, cwd=self.home, timeout=280, check=True)

    def close(self) -> None:
        self.new.discard()


class Cluster(Embedded):
    """Functions and a runner on PostgreSQL. An idle embedded stack supplies S3, a chain by HTTP, and tokens."""

    def __init__(self, home: Path, postgres: Server) -> None:
        super().__init__(home)
        self.old_database, self._postgres = postgres.make_database(), postgres
        self._port = choose_port(random.randint(10_000, 11_999))
        self._url = f"http://127.0.0.1:{self._port}/{{function}}"
        self._running = ExitStack()
        self._settings: dict[str, Any] = {}

    def start_old(self) -> None:
        super().start_old()
        for name in ("me.json", "partner.json"):
            profile = read_json(self.home / name)
            del profile["data"]
            write_json(self.home / name, profile | {"url": self._url})
        self._settings = read_json(self.old.layout.settings) | {"functions_url": self._url, "data": ""}
        buckets = {f"bucket_{bucket}": f"cluster-{bucket}" for bucket in Bucket}
        self._configure(self.old, database=self.old_database, runner_spool=str(self.home / "old-spool"), **buckets)
        self._old_store = self.store()
        self.python(self.old, "-m", "polyshare.catalogue", "upgrade")
        self._serve(self.old)

    @contextmanager
    def stopping_old(self) -> Iterator[None]:
        self._runner.terminate()
        self._runner.wait(60)
        yield
        self._running.close()
        keys = self.old.layout.data / "ledger"
        deploy = ["ledger", "deploy", "--rpc", self._settings["ledger_rpc"], "--key-file", str(keys / "owner.key")]
        writer = "0x" + load_key(keys / "writer.key").address.hex()
        self.new.polyshare(*deploy, "--writer", writer, "--out", "new.json", "--yes")
        self._configure(
            self.new,
            database=self._postgres.make_database(),
            bucket_journal="cluster-journal-2",
            trust_root=read_json(self.home / "new.json"),
            runner_spool=str(self.home / "new-spool"),
        )
        self.options = ["--from-database", self.old_database, "--from-trust-root", str(self.old.layout.trust_root)]

    def start_new(self) -> None:
        self._serve(self.new)

    def rebuild(self) -> None:
        self._running.close()
        self._configure(self.new, database=self._postgres.make_database(template="migrated"))
        self.python(self.new, "-m", "polyshare.catalogue", "rebuild")
        self._serve(self.new)

    def store(self) -> S3Store:
        return open_store(Settings.read(self._environ()))

    def old_data(self) -> object:
        with closing(Former(self.old_database)) as former:
            rows = [former.rows(name) for name in ("assets", "files", "jobs", "audit", "alembic_version")]
        return rows, [list(self._old_store.list(bucket)) for bucket in Bucket]

    def close(self) -> None:
        self._running.close()
        super().close()

    def _environ(self) -> dict[str, str]:
        values = self._settings.items()
        return {f"POLYSHARE_{name.upper()}": one if isinstance(one, str) else json.dumps(one) for name, one in values}

    def _configure(self, machine: Machine, **settings: Any) -> None:
        self._settings |= settings
        machine.environ |= self._environ()
        self.store().create_buckets()

    def _serve(self, machine: Machine) -> None:
        spool, token = self._settings["runner_spool"], Path(self._settings["event_token_file"]).read_text()
        runner = "polyshare.jobs.local" if machine is self.old else "polyshare.runner.jobs.local"
        self._runner = self._start(machine, runner, "--spool", spool, "--cache", str(CACHE))
        options = "--host", "127.0.0.1", "--port", str(self._port), "--log-level", "warning"
        package = "polyshare.stack" if machine is self.old else "polyshare.stack.embedded"
        self._start(machine, "uvicorn", "--factory", f"{package}.app:create", *options)
        wait_until(lambda: post_sweep(self._url, token), what="the functions don't answer")
        timer = Timer()
        timer.every(1, lambda: post_sweep(self._url, token))
        self._running.callback(timer.stop)

    def _start(self, machine: Machine, *module: str) -> subprocess.Popen[bytes]:
        with (self.home / "cluster.log").open("ab") as log:
            command = [sys.executable, "-m", *module]
            process = subprocess.Popen(command, env=machine.environ, cwd=self.home, stdout=log, stderr=log)
        self._running.callback(process.wait, 60)
        self._running.callback(process.terminate)
        return process


def _dropped_packages() -> Path:
    """A folder with the packages of that release's lock that this checkout lacks. It is kept for later runs."""
    release = checkout(RELEASES[1])
    locked = re.findall(r"^(([\w.-]+)==(?:.*\\\n)*.*)", (release / "requirements" / "embedded.txt").read_text(), re.M)
    missing = "\n".join(entry for entry, name in locked if not list(distributions(name=name))).encode()
    folder = release.with_name(f"packages-{hashlib.sha256(missing).hexdigest()[:16]}")
    if not folder.exists():
        with tempfile.TemporaryDirectory(dir=folder.parent) as draft:
            install = [str(BIN / "uv"), "pip", "install", "-q", "--python", sys.executable, "--target", f"{draft}/new"]
            subprocess.run(
                [*install, "--require-hashes", "--no-deps", "-r", "-"], input=missing, timeout=600, check=True
            )
            with suppress(OSError):  # another worker was first
                Path(draft, "new").rename(folder)
    return folder

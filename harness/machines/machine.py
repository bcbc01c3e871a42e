"""A user's machine for tests: a separate home folder, the command line, and a stack of real processes."""

from __future__ import annotations

import json
import os
import random
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import psutil

from harness.machines import forked
from harness.paths import CACHE
from harness.waiting import wait_until
from polyshare import Client
from polyshare.client import Profile
from polyshare.registry.ledger.node_folder import NodeFolder
from polyshare.stack.embedded.data_folder import locking_process
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.seaweedfs.weed import remove_sockets
from polyshare.stack.supervision.listening import is_free

if TYPE_CHECKING:
    from mypy_boto3_s3 import S3Client

PARTS = ("store", "chain", "functions", "runner")
_run_process = partial(subprocess.run, capture_output=True, text=True, check=False)
_reservations: list[socket.socket] = []


class Machine:
    """`polyshare(...)` runs a command as a user would; it must exit with the expected code and without a traceback."""

    def __init__(self, home: Path, data: Path | None = None, *, prefix: Sequence[str] = (), **environ: str) -> None:
        """Commands start with `prefix`, for example setpriv."""
        self.home, self.prefix = home, prefix
        self.layout = Layout(data or home / "data")
        self.environ = {
            name: value for name, value in os.environ.items() if not name.startswith(("POLYSHARE_", "AWS_", "XDG_"))
        }
        self.environ |= {
            "HOME": str(home),
            "POLYSHARE_DATA": str(self.layout.data),
            "POLYSHARE_ENVIRONMENTS": str(CACHE),
            "POLYSHARE_WEBHOOK_DESTINATIONS": "none",  # generated requests must reach no other machine
            "POLYSHARE_SWEEP_SECONDS": "6",  # the stacks of all workers are idle most of the time
            **environ,
        }

    def polyshare(
        self,
        *arguments: str,
        expect: int | None = 0,
        timeout: float = 300,
        environ: Mapping[str, str] | None = None,
        typed: str | None = None,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command; `expect` is its exit code, None for any."""
        command = [*self.prefix, polyshare_command(), *arguments]
        variables = {**self.environ, **(environ or {})}
        needs_new_python = self.prefix or not forked.can_run(variables)
        run = _run_process if needs_new_python else forked.run
        done = run(command, env=variables, cwd=self.home, input=typed, timeout=timeout)
        output = f"polyshare {' '.join(arguments)}: {done.returncode}\n{done.stdout}\n{done.stderr}"
        assert expect is None or done.returncode == expect, output
        assert "Traceback" not in done.stdout + done.stderr, output
        return done

    def json(self, *arguments: str, expect: int = 0, timeout: float = 300) -> Any:
        return json.loads(self.polyshare(*arguments, "--json", expect=expect, timeout=timeout).stdout)

    def up(self) -> dict[str, Any]:
        """Start the stack, the first time on a new port, so that no other stack takes it while this one is down."""
        port = () if self.layout.ports.exists() else ("--port", str(choose_port(random.randint(12_000, 16_000))))
        answer: dict[str, Any] = self.json("up", "--detach", *port)
        return answer

    @contextmanager
    def running(self) -> Iterator[Machine]:
        """Start the stack, and discard it at the end of the block."""
        try:
            self.up()
            yield self
        finally:
            self.discard()

    def client(self) -> Client:
        """The SDK with the stack's own profile."""
        return Client(Profile.read({"POLYSHARE_CONFIG": str(self.layout.profile)}))

    @property
    def state(self) -> dict[str, Any]:
        """The stack's own state: process ids, ports, URL."""
        state: dict[str, Any] = read_json(self.layout.stack) or {}
        return state

    def supervisor(self) -> psutil.Process | None:
        pid = locking_process(self.layout)
        try:
            return psutil.Process(pid) if pid else None
        except psutil.NoSuchProcess:
            return None

    def part(self, name: str) -> psutil.Process | None:
        """A server process of the stack, if it is running."""
        supervisor, pid = self.supervisor(), self.state.get("pids", {}).get(name)
        children = supervisor.children() if supervisor else []
        return next((child for child in children if child.pid == pid), None)

    def kill(self, *names: str) -> list[str]:
        """kill -9 several parts at once (including "supervisor"); returns those that were running."""
        found = {name: self.supervisor() if name == "supervisor" else self.part(name) for name in names}
        killed = []
        for name, process in found.items():
            if process is not None:
                try:
                    process.send_signal(signal.SIGKILL)
                    killed.append(name)
                except psutil.NoSuchProcess:
                    pass
        return killed

    @contextmanager
    def without(self, name: str) -> Iterator[None]:
        """Keep a part down without its supervisor noticing until the end of the block."""
        supervisor, process = self.supervisor(), self.part(name)
        assert supervisor is not None
        assert process is not None
        # It locks the journal for each checkpoint. If it stopped just then, backups and the ledger would wait for ever.
        with NodeFolder.of(self.layout.data).journal.locked():
            supervisor.suspend()
            wait_until(lambda: supervisor.status() == psutil.STATUS_STOPPED)
        try:
            process.kill()
            yield
        finally:
            supervisor.resume()

    def wait_until_dead(self) -> None:
        """A stack that stops also removes erased data from the disk, which can take a minute on a busy machine."""
        wait_until(lambda: locking_process(self.layout) is None, 180, "the data folder's lock is still held")

    def clean(self) -> None:
        """Stop all running processes."""
        pid = locking_process(self.layout)
        if pid is not None:
            os.kill(pid, signal.SIGTERM)
            self.wait_until_dead()
        ports = read_json(self.layout.ports)
        if ports:
            remove_sockets(ports)

    def discard(self) -> None:
        """Stop a stack whose folder is no longer needed. Without its settings, it skips the purge of erased data."""
        self.layout.settings.unlink(missing_ok=True)
        self.clean()


def choose_port(wanted: int) -> int:
    """The next free port that no test has chosen. A stack doesn't listen on its port while it starts or is down."""
    while not (is_free(wanted) and _reserve(wanted)):
        wanted += 1
    return wanted


def _reserve(port: int) -> bool:
    """Reserve a port among all workers until this one ends, by binding an abstract Unix socket."""
    lock = socket.socket(socket.AF_UNIX)
    try:
        lock.bind(f"\0polyshare-test-port-{port}")
    except OSError:
        lock.close()
        return False
    _reservations.append(lock)
    return True


def polyshare_command() -> str:
    return str(Path(sys.executable).with_name("polyshare"))


def s3(key: Any) -> S3Client:
    """boto3 with an organisation's inbox key, ignoring this machine's AWS settings.

    It retries once, because MinIO closes the connection without notice after it has refused to send an object.
    """
    import boto3
    from botocore.config import Config

    return boto3.client(
        "s3",
        endpoint_url=key.endpoint,
        region_name=key.region,
        aws_access_key_id=key.access_key,
        aws_secret_access_key=key.secret_key,
        aws_session_token=key.session_token or None,
        config=Config(retries={"total_max_attempts": 2}, connect_timeout=5, read_timeout=30, proxies={}),
    )

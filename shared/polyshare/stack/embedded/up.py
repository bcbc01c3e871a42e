"""`polyshare up` and `polyshare down`: runs the embedded stack in the foreground or the background, and stops it."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field
from functools import cache
from types import FrameType

from sqlalchemy.exc import DBAPIError

from polyshare.client.profile import profile_path, save_profile
from polyshare.core.waiting import polls
from polyshare.errors import PolyshareError, Unavailable, printable
from polyshare.registry.bootstrap import build
from polyshare.registry.catalogue import models_in_training
from polyshare.registry.settings import Settings
from polyshare.registry.store import Reserve, Vacuum
from polyshare.stack.embedded.caddy import SiteAddress
from polyshare.stack.embedded.data_folder import hold_data_folder, locking_process, wait_until_free
from polyshare.stack.embedded.parts import Stack
from polyshare.stack.embedded.profile import make_profile, save_as_current
from polyshare.stack.embedded.purge import Purge
from polyshare.stack.folder.formats import FORMAT, check_format, format_of
from polyshare.stack.folder.layout import Layout, read_json
from polyshare.stack.seaweedfs.compaction import Compaction
from polyshare.stack.supervision import listening, start_part

_TICK = 0.1  # seconds
_START_SECONDS = 180.0
_END_SECONDS = 90.0
_LOOK_SECONDS = 10.0  # between two runs of a chore
_PURGE_RETRY_SECONDS, _VACUUM_RETRY_SECONDS = 600.0, 60.0
_PURGE_SECONDS = 6 * 3600.0
_ENDING = signal.SIGINT, signal.SIGTERM, signal.SIGHUP  # the last one when a terminal is closed


@dataclass(frozen=True, slots=True)
class Running:
    """A running stack: its URL, the path of its CLI profile, and whether the CLI uses that profile."""

    url: str
    pid: int
    profile: str
    current: bool
    user: str = "me"
    organisation: str = "local"


def run_stack(
    layout: Layout,
    port: int | None,
    address: SiteAddress | None = None,
    *,
    say: Callable[[str], None],
    ready: Callable[[Running], None],
) -> None:
    """Run the stack until a signal ends it. Raises Conflict (already running, unsupported format) or Unavailable."""
    check_format(layout)
    with hold_data_folder(layout), _ending_by_signal():
        wanted = port or listening.functions_port(layout)
        stack = Stack(layout, listening.choose_port(wanted, exactly=port is not None), address, say)
        listening.reserve_store_port(layout, os.environ.get("POLYSHARE_STORE_PORT", ""), taken=stack.functions_port)
        try:
            stack.start()
            listening.remember_functions_port(layout, stack.functions_port)
            ready(_announce(layout, stack))
            _supervise(stack)
        except _Ended:
            pass
        finally:
            _ignore_signals()
            stack.stop()
        if _is_usable(layout):
            _purge_stopped(layout, say)


def up_detached(
    layout: Layout,
    port: int | None,
    address: SiteAddress | None = None,
    *,
    say: Callable[[str], None] = lambda text: None,
) -> Running:
    """Start the stack in the background; returns when it is ready. Raises Unavailable with its error message."""
    check_format(layout)
    with hold_data_folder(layout):  # raises Conflict if it is already running
        if (format_of(layout) or FORMAT) < FORMAT:  # this can take longer than a start may
            Stack(layout, say=say).migrate()
    log = layout.log / "up.log"
    error_reader, error_writer = os.pipe()
    with log.open("ab") as output:
        process = subprocess.Popen(
            [*start_part.COMMAND, "polyshare.stack.embedded.up", str(layout.data), str(port or 0), str(error_writer)]
            + ([address.host, str(address.port), address.certificate] if address else []),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
            pass_fds=[error_writer],
        )
    os.close(error_writer)
    with os.fdopen(error_reader) as errors:
        for _ in polls(_START_SECONDS, pause=0.05):
            state = read_json(layout.stack) or {}
            if state.get("pid") == process.pid and state.get("running"):
                return Running(
                    _shown(read_json(layout.profile)["url"]), process.pid, str(layout.profile), _is_current(layout)
                )
            if process.poll() is not None:
                message = errors.read() or f"the stack ended during its start: see {log}"
                raise Unavailable(*message.split("\n"))
    process.terminate()
    raise Unavailable(f"the stack was not ready after {_START_SECONDS:.0f} s: see {layout.log}")


def stop_stack(layout: Layout, say: Callable[[str], None] = lambda text: None) -> bool:
    """Stop the stack of a data folder, and remove erased data from the disk; False if no stack is running.

    Raises Unavailable if either fails.
    """
    pid = locking_process(layout)
    if pid is not None:
        os.kill(pid, signal.SIGTERM)
        if not wait_until_free(layout, _END_SECONDS) and not _wait_for_purge(layout, say):
            raise Unavailable(
                f"the stack (process {pid}) does not stop: see {layout.log}, then kill it with kill -9 {pid}"
            )
    if _is_usable(layout):
        with hold_data_folder(layout):  # the stack may have crashed, or its purge may have failed
            _purge_stopped(layout, say)
    return pid is not None


def running_trainings(layout: Layout) -> list[str]:
    """Returns the references of the models that are being trained.

    If the database is broken, the list is empty, so that `polyshare down` still works.
    """
    if locking_process(layout) is not None and any(layout.runner.glob("running/*")):
        with suppress(PolyshareError, DBAPIError):
            ports = build(Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)}))
            with closing(ports.catalogue), ports.catalogue.reading() as connection:
                return [model.reference for model in models_in_training(connection)]
    return []


def _supervise(stack: Stack) -> None:
    with ExitStack() as opened:
        purge = cache(lambda: opened.enter_context(closing(Purge(stack.layout, stack.say, stack.reserve))))

        def complete_erasures() -> None:
            purge().while_running(stack.supervisor, stack.ports)

        chores = [_Chore("complete erasures", complete_erasures, _PURGE_RETRY_SECONDS)]
        if stack.has_embedded_store:
            vacuum = Vacuum(stack.reserve, Compaction(stack.layout, stack.ports, stack.supervisor).vacuum)
            chores.append(_Chore("free the space of deleted files", vacuum.run, _VACUUM_RETRY_SECONDS))
        while True:
            stack.tick()
            time.sleep(_TICK)
            for chore in chores:
                chore.run_if_due()


@dataclass(slots=True)
class _Chore:
    """Periodic work that starts processes, and therefore runs in the supervisor's thread."""

    purpose: str
    act: Callable[[], None]
    longest_pause: float  # in seconds. Most failures are temporary, so the pause starts short and then doubles.
    pause: float = _LOOK_SECONDS
    due: float = field(default_factory=lambda: time.monotonic() + _LOOK_SECONDS)

    def run_if_due(self) -> None:
        if time.monotonic() < self.due:
            return
        try:
            self.act()
            self.pause = _LOOK_SECONDS
        except Exception:  # the registry must keep running
            logging.getLogger(__name__).exception("could not %s", self.purpose)
            self.pause = min(2 * self.pause, self.longest_pause)
        self.due = time.monotonic() + self.pause


def _purge_stopped(layout: Layout, say: Callable[[str], None]) -> None:
    with ExitStack() as opened:
        try:
            purge = opened.enter_context(closing(Purge(layout, say, Reserve(layout.volumes))))
            has_work = purge.has_work()
        except (PolyshareError, DBAPIError):  # `down` comes before the repair of a database
            say("can't read the database, so erased data may remain on the disk: see polyshare doctor")
            return
        if has_work:
            purge.while_stopped()


def _wait_for_purge(layout: Layout, say: Callable[[str], None]) -> bool:
    if (read_json(layout.stack) or {}).get("running", True):
        return False
    say("removing erased data from the disk")
    return wait_until_free(layout, _PURGE_SECONDS)


def _is_usable(layout: Layout) -> bool:
    """Whether the folder has a database of this release. The settings of a copied folder still name the original."""
    settings = read_json(layout.settings) or {}
    is_here = "data" in settings and os.path.realpath(settings["data"]) == os.path.realpath(layout.data)
    has_database = layout.database.exists() or "database" in settings.get("own", ())
    return is_here and has_database and format_of(layout) == FORMAT


def _announce(layout: Layout, stack: Stack) -> Running:
    profile = make_profile(layout)
    save_profile(layout.profile, profile)
    current = save_as_current(profile)
    stack.serve()
    return Running(_shown(profile["url"]), os.getpid(), str(current or layout.profile), current is not None)


def _shown(url: str) -> str:
    return url.removesuffix("/{function}")


def _is_current(layout: Layout) -> bool:
    """Whether the CLI uses this stack's profile."""
    known = read_json(profile_path(os.environ))
    return isinstance(known, dict) and known.get("data") == str(layout.data)


class _Ended(BaseException):
    """A signal to end was received."""


def _ignore_signals() -> None:
    for number in _ENDING:
        signal.signal(number, signal.SIG_IGN)


@contextmanager
def _ending_by_signal() -> Iterator[None]:
    """Turn the signals that ask to end into _Ended, raised in the main thread."""

    def end(_number: int, _frame: FrameType | None) -> None:
        _ignore_signals()
        raise _Ended

    before = {number: signal.getsignal(number) for number in _ENDING}
    for number, handler in before.items():
        if handler is not signal.SIG_IGN:  # as after nohup
            signal.signal(number, end)
    try:
        yield
    except _Ended:
        pass
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def main() -> None:
    """The background process: `python -m polyshare.stack.embedded.up DATA PORT FD [HOST PORT CERTIFICATE]`.

    Writes errors to the file descriptor FD.
    """

    def stamped(text: str) -> None:
        print(time.strftime("%Y-%m-%d %H:%M:%S"), printable(text), flush=True)

    try:
        address = SiteAddress(sys.argv[4], int(sys.argv[5]), sys.argv[6]) if len(sys.argv) > 4 else None
        run_stack(
            Layout.find(sys.argv[1]),
            int(sys.argv[2]) or None,
            address,
            say=stamped,
            ready=lambda running: stamped("ready"),
        )
    except PolyshareError as error:
        for line in error.message.split("\n"):
            stamped(line)
        with suppress(BrokenPipeError):  # `up --detach` reads it only during the start
            os.write(int(sys.argv[3]), error.message.encode())
        sys.exit(1)


if __name__ == "__main__":
    main()

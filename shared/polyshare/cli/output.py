"""Output of commands: one JSON document or aligned text on stdout, progress and notes on stderr.

Names, metadata, reasons and logs are untrusted. Print them with `echo`: it escapes line breaks and control characters,
and keeps only styles made by `style`.
"""

from __future__ import annotations

import functools
import json
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from io import TextIOWrapper
from typing import TYPE_CHECKING, Any

import click

from polyshare.core.advice import shell
from polyshare.core.domain.assets import Reference, reference_of
from polyshare.core.domain.scores import show_score
from polyshare.errors import NotFound, printable

if TYPE_CHECKING:
    from rich.progress import Progress as RichProgress
    from rich.progress import TaskID

    from polyshare.client import Client

_ESCAPE = os.urandom(8).hex()  # replaces the escape character in our own styles; untrusted text can't contain it
_ASCII_MARKS = {"✓": "+", "✗": "x", "–": "-"}


def configure_streams() -> None:
    """Make stdout and stderr accept any character.

    On Windows, they use UTF-8 unless the user chose an encoding: files and pipes would otherwise get an encoding that
    lacks most characters.
    """
    is_chosen = "PYTHONIOENCODING" in os.environ
    encoding = "utf-8" if sys.platform == "win32" and not is_chosen else None
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(encoding=encoding, errors="backslashreplace")


def echo(text: str = "", *, err: bool = False) -> None:
    """Print one line."""
    click.echo(printable(text).replace(_ESCAPE, "\x1b"), err=err)


def style(text: object, **styles: Any) -> str:
    """Style text for `echo`, with the options of `click.style`."""
    return click.style(printable(str(text)), **styles).replace("\x1b", _ESCAPE)


def mark(symbol: str, colour: str) -> str:
    """The symbol before a check's result, for `echo`."""
    return style(symbol if _is_read_as_utf8() else _ASCII_MARKS[symbol], fg=colour)


def echo_json(value: object, *, indent: int | None = None) -> None:
    """Print a JSON document. Non-ASCII characters are escaped, unless the output will be decoded as UTF-8."""
    for line in json.dumps(value, indent=indent, ensure_ascii=not _is_read_as_utf8()).split("\n"):
        echo(line)


def _is_read_as_utf8() -> bool:
    if sys.platform == "win32" and not sys.stdout.isatty():  # PowerShell decodes a pipe with an old code page
        return False
    return (getattr(sys.stdout, "encoding", None) or "utf-8").lower() == "utf-8"


def with_json(function: Callable[..., int | None]) -> Callable[..., int | None]:
    """Add the option --json to a command, and pass it an Output as first argument."""

    @click.option("--json", "as_json", is_flag=True, help="Print one JSON document.")
    @functools.wraps(function)
    def wrapped(*, as_json: bool, **arguments: Any) -> int | None:
        out = Output(as_json)
        try:
            return function(out, **arguments)
        finally:
            out.progress.end()  # else the terminal's cursor stays hidden after an error

    return wrapped


class Output:
    """Prints a command's result."""

    def __init__(self, as_json: bool) -> None:
        self.as_json = as_json
        self.progress = Bars()

    def client(self, *, cache: bool = False) -> Client:
        from polyshare.client import Client

        return Client(cache=cache)

    def answer(self, value: object, print_text: Callable[[], None]) -> None:
        """Print `value` as JSON with --json; otherwise call `print_text`."""
        if self.as_json:
            import msgspec

            echo_json(msgspec.to_builtins(value), indent=2)
        else:
            print_text()

    def note(self, text: str) -> None:
        """Print a line, except with --json."""
        if not self.as_json:
            echo(text)

    @contextmanager
    def steps(self) -> Iterator[Callable[[str], None]]:
        """Report steps on stderr: in one updated line on a terminal, else one line each."""
        if self.as_json or not sys.stderr.isatty():
            yield (lambda _: None) if self.as_json else self.progress.note
            return
        from rich.console import Console
        from rich.markup import escape

        with Console(stderr=True).status("") as spinner:
            yield lambda text: spinner.update(escape(printable(text)))


class Bars:
    """Progress bars, on a terminal only."""

    def __init__(self) -> None:
        self._rich: RichProgress | None = None
        self._task: TaskID | None = None
        self._lock = threading.Lock()
        self._pending = 0
        self._updated = 0.0

    def begin(self, what: str, total: int) -> None:
        if not sys.stderr.isatty() or total < 1_000_000:  # too short to show
            return
        from rich.console import Console
        from rich.progress import BarColumn, DownloadColumn, Progress, TimeRemainingColumn, TransferSpeedColumn

        columns = (BarColumn(), DownloadColumn(binary_units=True), TransferSpeedColumn(), TimeRemainingColumn())
        self._rich = Progress("{task.description:<10}", *columns, console=Console(stderr=True), refresh_per_second=5)
        self._task = self._rich.add_task(what, total=total)
        self._rich.start()

    def advance(self, count: int) -> None:
        """Update the bar at most ten times a second."""
        if self._rich is None or self._task is None:
            return
        with self._lock:
            self._pending += count
            now = time.monotonic()
            if now - self._updated < 0.1:
                return
            pending, self._pending, self._updated = self._pending, 0, now
        self._rich.advance(self._task, pending)

    def end(self) -> None:
        if self._rich is not None and self._task is not None:
            self._rich.advance(self._task, self._pending)
            self._rich.stop()
        self._rich, self._pending = None, 0

    def note(self, text: str) -> None:
        echo(text, err=True)


def fields(pairs: Sequence[tuple[str, object]]) -> None:
    """Print names and values, aligned. None values are left out."""
    shown = [(name, value) for name, value in pairs if value is not None]
    width = max((len(name) for name, _ in shown), default=0)
    for name, value in shown:
        echo(f"{style(name.ljust(width), dim=True)}  {value}")


def table(head: Sequence[str], rows: Sequence[Sequence[object]]) -> None:
    """Print an aligned table."""
    cells = [[printable(str(cell)) for cell in row] for row in rows]
    widths = [max(len(row[i]) for row in [list(head), *cells]) for i in range(len(head))]
    line = "  ".join(title.ljust(width) for title, width in zip(head, widths, strict=True))
    echo(style(line.rstrip(), bold=True))
    for row in cells:
        echo("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())


def heading(text: str) -> None:
    """Print a title after an empty line."""
    echo()
    echo(style(text, bold=True))


def following(command: str) -> None:
    """Suggest the next command."""
    echo(f"{style('next', dim=True)}  {style(command, fg='cyan')}")


def next_page(command: str, *arguments: str | None, **options: object) -> None:
    """Suggest the command for the next page. Arguments and options that are None are left out."""
    given = [argument for argument in arguments if argument]
    looks_like_an_option = any(argument.startswith("-") for argument in given)
    words = [command] if looks_like_an_option else [command, *given]
    for name, value in options.items():
        values = value if isinstance(value, tuple) else (value,)
        for one in values:
            if one is not None:
                words += [f"--{name}", str(one)]
    if looks_like_an_option:
        words += ["--", *given]
    following(shell.join(["polyshare", *words]))


def cut(text: str) -> None:
    """Say that a list has more entries than were printed."""
    echo(style(f"not complete: {text}", fg="yellow"), err=True)


def warn(text: str) -> None:
    echo(f"{style('warning', fg='yellow', bold=True)}: {text}")


def show_value(value: object) -> str:
    """A field's value. A computed number is rounded; a number that somebody typed, with up to six digits, is not."""
    is_computed = isinstance(value, float) and not value.is_integer() and float(f"{value:.6g}") != value
    return show_score(value) if is_computed else str(value)


def when(at: float) -> str:
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(at))


def look_up_reference(client: Client, asset_id: str) -> str:
    """Ask the registry for an asset's `org/name@version`. Returns the UUID if it has no name, or is unreadable."""
    try:
        return reference_of(client.status(asset_id))
    except NotFound:  # an admin can govern a private asset without read access
        return asset_id


def label(organisation: str | None, name: str | None, version: int | None, otherwise: str) -> str:
    """`org/name@version`, or `otherwise` for an asset without a name. An upload has no version yet."""
    if not name:
        return otherwise
    return str(Reference(organisation=organisation, name=name, version=version))

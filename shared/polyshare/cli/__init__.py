"""The command line: the program `polyshare`, which parses a command, runs it, and prints the result as text or JSON.

This part runs in a user's or an operator's terminal, on Linux, macOS and Windows. Most commands call the registry
through `Client`. Some, such as `up` and `backup`, manage a registry on this machine and need Linux. `main` turns errors
into exit codes: 0 done or verified, 1 mismatch or failed, 2 can't decide or unavailable, 64 usage.

`start`, `register`, `find`, `evaluate`, `use`, `share` and `operate` have the commands of the sections of
`polyshare --help`, and `serving` has `serve` and `fetch --watch`. `output` prints the results.

`table` lists the commands. It imports a command's module only when that command is called, which keeps the start fast.
Shell completion imports all of these modules, even on Windows and without the optional extras. So the commands import
the server's code, and other large packages, only when they run.

Read these first: table.py, output.py and register/dataset.py, which is a typical command.

No other part imports the command line.
"""

from __future__ import annotations

import atexit
import errno
import gc
import os
import sys
from collections.abc import Sequence

import click

from polyshare.cli import table
from polyshare.cli.output import configure_streams, echo, echo_json, style
from polyshare.core.advice import shell
from polyshare.errors import Misconfigured, PolyshareError, Unavailable, Undecided, printable

FAILED = 1
UNDECIDED = 2
USAGE = 64
INTERRUPTED = 130
_EXTRA_OF_PACKAGE = {"mlflow": "mlflow", "fsspec": "files"}


class _Commands(click.Group):
    """The group of all commands. It imports a command's module only when the command is needed."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(table.PLACES)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return table.load(cmd_name) if cmd_name in table.PLACES else None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for title, section in table.COMMANDS.items():
            with formatter.section(title):
                formatter.write_dl([(name, text) for name, (_, text) in section.items()])


@click.group(
    cls=_Commands,
    context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 100},
    epilog="Exit codes: 0 done or verified, 1 mismatch or failed, 2 can't decide or unavailable, 64 usage. "
    'Shell completion: eval "$(_POLYSHARE_COMPLETE=bash_source polyshare)", or zsh_source, fish_source.',
)
@click.version_option(package_name="polyshare")
def polyshare() -> None:
    """Share datasets and models that anyone can verify without trusting the server."""


def main(arguments: Sequence[str] | None = None) -> int:
    """Run a command; returns its exit code."""
    arguments = list(sys.argv[1:] if arguments is None else arguments)
    as_json = "--json" in arguments
    # httpx would import its own command line, with rich and pygments: a fifth of a short command's time.
    sys.modules.setdefault("httpx._main", None)  # type: ignore[arg-type]
    atexit.register(gc.freeze)  # Python's last garbage collection would take another fifth
    configure_streams()
    try:
        returned = polyshare.main(arguments, prog_name="polyshare", standalone_mode=False)
        sys.stdout.flush()
        return returned if isinstance(returned, int) else 0
    except click.exceptions.Exit as error:
        return error.exit_code
    except click.UsageError as error:
        if as_json:
            _echo_error("usage", error.format_message())
        _show_usage(error)
        return USAGE
    except (KeyboardInterrupt, click.Abort):
        echo("interrupted: run the same command again to continue", err=True)
        return INTERRUPTED
    except click.ClickException as error:
        return _fail(as_json, "invalid", printable(error.format_message()), FAILED)
    except (Unavailable, Undecided, Misconfigured) as error:
        return _fail(as_json, error.slug, error.message, UNDECIDED)
    except PolyshareError as error:
        return _fail(as_json, error.slug, error.message, FAILED)
    except ModuleNotFoundError as error:
        if error.name in sys.stdlib_module_names:  # no extra can install a module of the standard library
            return _fail_unexpectedly(as_json, error)
        return _fail(as_json, "missing-extra", _missing_extra(arguments, error), UNDECIDED)
    except Exception as error:
        if _has_reader_left(error):
            os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
            return FAILED
        if os.environ.get("POLYSHARE_DEBUG"):
            raise
        return _fail_unexpectedly(as_json, error)


def _has_reader_left(error: Exception) -> bool:
    """Whether the error means that the next program in a pipe has closed our standard output.

    Windows reports a closed pipe as an invalid argument, like many other errors, so a flush has to confirm it.
    """
    if sys.platform == "win32" and isinstance(error, OSError) and error.errno == errno.EINVAL:
        try:
            sys.stdout.flush()
        except OSError:
            return True
    return isinstance(error, BrokenPipeError)


def _show_usage(error: click.UsageError) -> None:
    is_help = type(error).__name__ == "NoArgsIsHelpError"  # click 8.1 lacks this class
    is_own_text = is_help or isinstance(error, click.MissingParameter)  # no user input to escape
    shown = error if is_own_text else click.UsageError(printable(error.format_message()), error.ctx)
    shown.show()


def _fail_unexpectedly(as_json: bool, error: Exception) -> int:
    if isinstance(error, OSError):
        where = f"{error.filename}: " if error.filename else ""
        return _fail(as_json, "system", printable(f"{where}{error.strerror or error}"), FAILED)
    debug = shell.set_variable("POLYSHARE_DEBUG", 1)
    message = f"unexpected {type(error).__name__}: {error}; to see the traceback, first run  {debug}"
    return _fail(as_json, "internal", printable(message), FAILED)


def _missing_extra(arguments: Sequence[str], error: ModuleNotFoundError) -> str:
    from polyshare.core.advice.installing import install_extra

    command = next((word for word in arguments if not word.startswith("-")), "")
    if error.name in _EXTRA_OF_PACKAGE:
        extra = _EXTRA_OF_PACKAGE[error.name]
    elif "--cluster" in arguments:
        extra = "cluster"
    elif command in ("run", "serve"):
        extra = "predict"
    elif command == "share":
        extra = "tables"
    elif command == "ledger":
        extra = "ledger"
    else:
        extra = "embedded"
    return f"`polyshare {command}` needs the package {error.name}: {install_extra(extra)}"


def _fail(as_json: bool, slug: str, message: str, code: int) -> int:
    """Print an error, and return the exit code `code`.

    Line breaks in `message` are printed as they are, so the caller must escape untrusted text first.
    """
    if as_json:
        _echo_error(slug, message)
    first, *more = message.split("\n")
    echo(f"{style('error', fg='red', bold=True)}: {first}", err=True)
    for line in more:
        echo(f"  {line}", err=True)
    return code


def _echo_error(slug: str, message: str) -> None:
    echo_json({"error": {"type": slug, "detail": message}})

"""The command line. Exit codes: 0 done or verified, 1 mismatch or failed, 2 can't decide or unavailable, 64 usage.

A command's module is imported when the command is called, which keeps the start fast. Shell completion imports all of
them, also on Windows and without extras. So the commands import the server's side, and other large packages, only when
they run.
"""

from __future__ import annotations

import atexit
import gc
import os
import sys
from collections.abc import Sequence
from importlib import import_module
from io import TextIOWrapper

import click

from polyshare.cli.examples import add_examples
from polyshare.cli.output import echo, echo_json, style
from polyshare.errors import Misconfigured, PolyshareError, Unavailable, Undecided

FAILED = 1
UNDECIDED = 2
USAGE = 64
INTERRUPTED = 130
_EXTRA_OF_PACKAGE = {"mlflow": "mlflow", "fsspec": "files"}

_COMMANDS: dict[str, dict[str, tuple[str, str]]] = {
    "Start": {
        "up": ("cli.start.stack:up", "run a registry on this machine"),
        "web": ("cli.start.access:web", "open the registry's page in a browser"),
        "invite": ("cli.start.access:invite", "let somebody else use your registry"),
        "join": ("cli.start.access:join", "accept an invitation"),
        "down": ("cli.start.stack:down", "stop the registry on this machine"),
        "login": ("cli.start.access:login", "log in to a registry on this or another machine"),
        "token": ("cli.start.access:token", "print your token; create, list and revoke tokens for machines"),
        "doctor": ("cli.start.doctor:doctor", "diagnose this machine and its registry"),
    },
    "Register": {
        "dataset": ("cli.register.add:dataset", "register a dataset"),
        "model": ("cli.register.add:model", "train a model on the platform, or register a finished one"),
        "edit": ("cli.register.edit:edit", "correct the metadata of an asset, as a new version"),
        "cancel": ("cli.register.cancel:cancel", "cancel an upload, a training or a translation"),
        "translate": ("cli.register.translate:translate", "translate a model to ONNX"),
        "inbox": ("cli.register.add:inbox", "register datasets with any S3 client"),
    },
    "Find": {
        "list": ("cli.find.assets:list_", "list and search assets"),
        "show": ("cli.find.assets:show", "show an asset: its state, scores, inputs and files"),
        "status": ("cli.find.follow:status", "show the progress of a registration, training or translation"),
        "logs": ("cli.find.trainings:logs", "print the log of a training or translation"),
        "compare": ("cli.find.trainings:compare", "show models side by side"),
        "diff": ("cli.find.diff:diff", "compare the files of an asset with another asset or a folder"),
        "lineage": ("cli.find.assets:lineage", "show what an asset was made from, and what was made from it"),
        "webhook": ("cli.find.webhooks:webhook", "get an HTTP request when an asset changes"),
    },
    "Evaluate": {
        "evaluate": ("cli.evaluate.evaluate:evaluate", "score a model on a dataset"),
        "evaluations": ("cli.evaluate.lists:evaluations", "list the evaluations of a model, or on a dataset"),
        "leaderboard": ("cli.evaluate.lists:leaderboard", "rank models by their scores on a dataset"),
    },
    "Use": {
        "fetch": ("cli.use.fetch:fetch", "download and verify an asset"),
        "verify": ("cli.use.verify:verify", "check files against the ledger, without trusting whoever sent them"),
        "prove": ("cli.use.verify:prove", "write a proof of an asset, to send along with its files"),
        "export": (
            "cli.use.export:export",
            "describe an asset for other tools: signatures, provenance, SBOM, Croissant",
        ),
        "reproduce": (
            "cli.use.reproduce:reproduce",
            "repeat a training or an evaluation here, and compare the results",
        ),
        "disclose": ("cli.use.verify:disclose", "prove chosen metadata fields without revealing the others"),
        "verifier": ("cli.use.verify:verifier", "write a web page that verifies files offline"),
        "audit-ledger": (
            "cli.use.audit_ledger:audit_ledger",
            "check that the registry hides no records, and invents none",
        ),
        "trust": ("cli.use.trust:trust", "choose the ledger and the keys that verify trusts"),
        "run": ("cli.use.hardware:run", "predict with a model on this machine"),
        "serve": ("cli.use.serve:serve", "serve a model's predictions over HTTP"),
        "conform": (
            "cli.use.hardware:conform",
            "check that an ONNX translation gives the same outputs on this hardware",
        ),
    },
    "Share": {
        "visibility": ("cli.share.govern:visibility", "make an asset private, visible to its organisation, or public"),
        "share": ("cli.share.govern:share", "let another organisation read an asset, or evaluate on it"),
        "unshare": ("cli.share.govern:unshare", "end another organisation's access to an asset"),
        "grants": ("cli.share.govern:grants", "list the organisations that can read an asset"),
        "alias": ("cli.share.aliases:alias", "give a version a movable name, such as production"),
        "revoke": ("cli.share.recall:revoke", "warn everyone, permanently, not to use an asset"),
        "erase": ("cli.share.recall:erase", "delete the files of an asset permanently"),
        "prune": ("cli.share.prune:prune", "erase the old versions of a name"),
        "audit": ("cli.share.govern:audit", "show who did what in an organisation"),
    },
    "Operate": {
        "queue": ("cli.operate.queue:queue", "show the running and waiting jobs"),
        "usage": ("cli.operate.usage:usage", "show the stored bytes by organisation and name"),
        "env": ("cli.operate.environments:env", "list, install and remove the environments of jobs"),
        "service": ("cli.operate.service:service", "run a registry as a service of this machine"),
        "backup": ("cli.operate.backup:backup", "back up the registry on this machine to a folder"),
        "restore": ("cli.operate.backup:restore", "restore a registry from a backup"),
        "check": ("cli.operate.check:check", "find damaged files and records in a registry or a backup"),
        "rebuild": ("cli.operate.rebuild:rebuild", "rebuild the database from the object store and the ledger"),
        "upgrade": ("upgrade.command:upgrade", "convert a registry of release 0.1.0"),
        "witness": ("cli.operate.witness:witness", "let independent witnesses sign the ledger's history, or be one"),
        "ledger": ("cli.operate.ledger:ledger", "deploy the contracts; manage their writers and owner"),
    },
}


class _Commands(click.Group):
    """Imports a command when it is called."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [name for section in _COMMANDS.values() for name in section]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        for section in _COMMANDS.values():
            if cmd_name in section:
                module, _, attribute = section[cmd_name][0].partition(":")
                command: click.Command = getattr(import_module(f"polyshare.{module}"), attribute)
                add_examples(command, cmd_name)
                return command
        return None

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        for title, section in _COMMANDS.items():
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
    if isinstance(sys.stdout, TextIOWrapper):  # on Windows, files and pipes get an old encoding
        sys.stdout.reconfigure(errors="backslashreplace")
    try:
        returned = polyshare.main(arguments, prog_name="polyshare", standalone_mode=False)
        sys.stdout.flush()
        return returned if isinstance(returned, int) else 0
    except click.exceptions.Exit as error:
        return error.exit_code
    except click.UsageError as error:
        if as_json:
            _echo_error("usage", error.format_message())
        error.show()
        return USAGE
    except (KeyboardInterrupt, click.Abort):
        echo("interrupted: run the same command again to continue", err=True)
        return INTERRUPTED
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())  # the reader of our output closed it
        return FAILED
    except click.ClickException as error:
        return _fail(as_json, "invalid", error.format_message(), FAILED)
    except (Unavailable, Undecided, Misconfigured) as error:
        return _fail(as_json, error.slug, error.message, UNDECIDED)
    except PolyshareError as error:
        return _fail(as_json, error.slug, error.message, FAILED)
    except ModuleNotFoundError as error:
        return _fail(as_json, "missing-extra", _missing_extra(arguments, error), UNDECIDED)
    except Exception as error:
        if os.environ.get("POLYSHARE_DEBUG"):
            raise
        return _fail_unexpectedly(as_json, error)


def _fail_unexpectedly(as_json: bool, error: Exception) -> int:
    if isinstance(error, OSError):
        where = f"{error.filename}: " if error.filename else ""
        return _fail(as_json, "system", f"{where}{error.strerror or error}", FAILED)
    message = f"unexpected {type(error).__name__}: {error}; set POLYSHARE_DEBUG=1 to see the traceback"
    return _fail(as_json, "internal", message, FAILED)


def _missing_extra(arguments: Sequence[str], error: ModuleNotFoundError) -> str:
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
    return f"`polyshare {command}` needs the package {error.name}: run  pip install 'polyshare[{extra}]'"


def _fail(as_json: bool, slug: str, message: str, code: int) -> int:
    if as_json:
        _echo_error(slug, message)
    first, *more = message.split("\n")
    echo(f"{style('error', fg='red', bold=True)}: {first}", err=True)
    for line in more:
        echo(f"  {line}", err=True)
    return code


def _echo_error(slug: str, message: str) -> None:
    echo_json({"error": {"type": slug, "detail": message}})

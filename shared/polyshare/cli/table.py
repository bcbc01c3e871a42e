"""The table of commands. A command is imported only when it is called, so the table names it as `module:attribute`."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial, wraps
from pkgutil import resolve_name

import click

from polyshare.cli.examples import add_examples
from polyshare.cli.extension import extend
from polyshare.core.advice.systems import ASK_THE_OPERATOR, NO_SANDBOX, USE_A_REGISTRY, refuse_windows, require_linux

# By the sections of `polyshare --help`: each command's `module:attribute` and its summary.
COMMANDS: dict[str, dict[str, tuple[str, str]]] = {
    "Start": {
        "up": ("start.stack:up", "run a registry on this machine"),
        "web": ("start.login:web", "open the registry's page in a browser"),
        "invite": ("start.invitations:invite", "let somebody else use your registry"),
        "join": ("start.invitations:join", "accept an invitation"),
        "down": ("start.stack:down", "stop the registry on this machine"),
        "login": ("start.login:login", "log in to a registry on this or another machine"),
        "token": ("start.tokens:token", "print your token; manage machines' tokens and people's roles"),
        "doctor": ("start.doctor:doctor", "diagnose this machine and its registry"),
    },
    "Register": {
        "dataset": ("register.dataset:dataset", "register a dataset"),
        "model": ("register.model:model", "train a model on the platform, or register a finished one"),
        "edit": ("register.edit:edit", "correct the metadata of an asset, as a new version"),
        "cancel": ("register.cancel:cancel", "cancel an upload, a training or a translation"),
        "translate": ("register.translate:translate", "translate a model to ONNX"),
        "inbox": ("register.inbox:inbox", "register datasets with any S3 client"),
    },
    "Find": {
        "list": ("find.assets:list_", "list and search assets"),
        "show": ("find.assets:show", "show an asset: its state, scores, inputs and files"),
        "status": ("find.follow:status", "show the progress of a registration, training or translation"),
        "logs": ("find.trainings:logs", "print the log of a training or translation"),
        "compare": ("find.trainings:compare", "show models side by side"),
        "diff": ("find.diff:diff", "compare the files of an asset with another asset or a folder"),
        "lineage": ("find.assets:lineage", "show what an asset was made from, and what was made from it"),
        "webhook": ("find.webhooks:webhook", "get an HTTP request when an asset changes"),
    },
    "Evaluate": {
        "evaluate": ("evaluate.evaluate:evaluate", "score a model on a dataset"),
        "evaluations": ("evaluate.lists:evaluations", "list the evaluations of a model, or on a dataset"),
        "leaderboard": ("evaluate.lists:leaderboard", "rank models by their scores on a dataset"),
    },
    "Use": {
        "fetch": ("use.fetch:fetch", "download and verify an asset"),
        "verify": ("use.verify:verify", "check files against the ledger, without trusting whoever sent them"),
        "prove": ("use.verify:prove", "write a proof of an asset, to send along with its files"),
        "export": (
            "use.export:export",
            "write a delivery for another site, or a signature, provenance or SBOM",
        ),
        "reproduce": (
            "use.reproduce:reproduce",
            "repeat a training or an evaluation here, and compare the results",
        ),
        "disclose": ("use.verify:disclose", "prove chosen metadata fields without revealing the others"),
        "verifier": ("use.verify:verifier", "write a web page that verifies files offline"),
        "audit-ledger": (
            "use.audit_ledger:audit_ledger",
            "check that the registry hides no records, and invents none",
        ),
        "trust": ("use.trust:trust", "choose the ledger and the keys that verify trusts"),
        "run": ("use.run:run", "predict with a model on this machine"),
        "serve": ("serving.serve:serve", "serve a model's predictions over HTTP"),
        "conform": (
            "use.conform:conform",
            "check that an ONNX translation gives the same outputs on this hardware",
        ),
    },
    "Share": {
        "visibility": ("share.govern:visibility", "make an asset private, visible to its organisation, or public"),
        "share": ("share.govern:share", "let another organisation read an asset, or evaluate on it"),
        "unshare": ("share.govern:unshare", "end another organisation's access to an asset"),
        "grants": ("share.govern:grants", "list the organisations that can read an asset"),
        "alias": ("share.aliases:alias", "give a version a movable name, such as production"),
        "revoke": ("share.recall:revoke", "warn everyone, permanently, not to use an asset"),
        "erase": ("share.recall:erase", "delete the files of an asset permanently"),
        "prune": ("share.prune:prune", "erase the old versions of a name"),
        "audit": ("share.govern:audit", "show who did what in an organisation"),
    },
    "Operate": {
        "queue": ("operate.queue:queue", "show the running and waiting jobs"),
        "usage": ("operate.usage:usage", "show the stored bytes by organisation and name"),
        "env": ("operate.environments:env", "list, install and remove the environments of jobs"),
        "service": ("operate.service:service", "run a registry as a service of this machine"),
        "backup": ("operate.backup:backup", "back up the registry on this machine to a folder"),
        "restore": ("operate.backup:restore", "restore a registry from a backup"),
        "check": ("operate.check:check", "find damaged files and records in a registry or a backup"),
        "rebuild": ("operate.rebuild:rebuild", "rebuild the database from the object store and the ledger"),
        "upgrade": ("operate.upgrade:upgrade", "convert a registry of release 0.1.0"),
        "witness": ("operate.witness:witness", "let independent witnesses sign the ledger's history, or be one"),
        "ledger": ("operate.ledger:ledger", "deploy the contracts; manage their writers and owner"),
    },
}
# Options that other modules add to a command. See `extend`.
EXTENSIONS = {
    "fetch": "serving.watch:watch",
    "show": "use.export:kserve",
    "model import": "register.from_mlflow:import_from_mlflow",
}
# The commands that can't work on every system: the check, and its explanation. Their help works everywhere.
NOT_PORTABLE = {
    "up": (require_linux, USE_A_REGISTRY),
    "service": (require_linux, USE_A_REGISTRY),
    **dict.fromkeys(("down", "invite", "backup", "restore", "rebuild"), (require_linux, ASK_THE_OPERATOR)),
    **dict.fromkeys(("check", "upgrade", "witness", "env"), (refuse_windows, ASK_THE_OPERATOR)),
    **dict.fromkeys(("reproduce", "conform"), (require_linux, NO_SANDBOX)),
}
PLACES = {name: place for section in COMMANDS.values() for name, (place, _) in section.items()}


@cache
def load(name: str) -> click.Command:
    """The command with its extensions and its examples."""
    command = _import(PLACES[name])
    _add_extensions(command, name)
    if name in NOT_PORTABLE:
        check, explanation = NOT_PORTABLE[name]
        _run_first(partial(check, f"`polyshare {name}`", explanation), command)
    add_examples(command, name)
    return command


def _run_first(check: Callable[[], None], command: click.Command) -> None:
    if isinstance(command, click.Group):
        for subcommand in command.commands.values():
            _run_first(check, subcommand)
        return
    callback = command.callback
    assert callback is not None

    @wraps(callback)
    def run(**arguments: object) -> object:
        check()
        return callback(**arguments)

    command.callback = run


def _add_extensions(command: click.Command, name: str) -> None:
    if name in EXTENSIONS:
        extend(command, _import(EXTENSIONS[name]))
    if isinstance(command, click.Group):
        for inner, subcommand in command.commands.items():
            _add_extensions(subcommand, f"{name} {inner}")


def _import(place: str) -> click.Command:
    command: click.Command = resolve_name(f"polyshare.cli.{place}")
    return command

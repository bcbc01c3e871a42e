"""The table of commands. A command is imported only when it is called, so the table names it as `module:attribute`.

This is the only place where the command line refers to `serving` and `integrations`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import cache, partial, wraps
from pkgutil import resolve_name

import click

from polyshare.advice.systems import ASK_THE_OPERATOR, NO_SANDBOX, USE_A_REGISTRY, refuse_windows, require_linux
from polyshare.cli.examples import add_examples
from polyshare.cli.extension import extend

# By the sections of `polyshare --help`: each command's place and its summary.
COMMANDS: dict[str, dict[str, tuple[str, str]]] = {
    "Start": {
        "up": ("cli.start.stack:up", "run a registry on this machine"),
        "web": ("cli.start.login:web", "open the registry's page in a browser"),
        "invite": ("cli.start.invitations:invite", "let somebody else use your registry"),
        "join": ("cli.start.invitations:join", "accept an invitation"),
        "down": ("cli.start.stack:down", "stop the registry on this machine"),
        "login": ("cli.start.login:login", "log in to a registry on this or another machine"),
        "token": ("cli.start.tokens:token", "print your token; manage machines' tokens and people's roles"),
        "doctor": ("cli.start.doctor:doctor", "diagnose this machine and its registry"),
    },
    "Register": {
        "dataset": ("cli.register.dataset:dataset", "register a dataset"),
        "model": ("cli.register.model:model", "train a model on the platform, or register a finished one"),
        "edit": ("cli.register.edit:edit", "correct the metadata of an asset, as a new version"),
        "cancel": ("cli.register.cancel:cancel", "cancel an upload, a training or a translation"),
        "translate": ("cli.register.translate:translate", "translate a model to ONNX"),
        "inbox": ("cli.register.inbox:inbox", "register datasets with any S3 client"),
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
            "integrations.exports.commands:export",
            "write a delivery for another site, or a signature, provenance or SBOM",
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
        "run": ("cli.use.run:run", "predict with a model on this machine"),
        "serve": ("serving.commands.serve:serve", "serve a model's predictions over HTTP"),
        "conform": (
            "cli.use.conform:conform",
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
        "upgrade": ("cli.operate.upgrade:upgrade", "convert a registry of release 0.1.0"),
        "witness": ("cli.operate.witness:witness", "let independent witnesses sign the ledger's history, or be one"),
        "ledger": ("cli.operate.ledger:ledger", "deploy the contracts; manage their writers and owner"),
    },
}
# What features outside the core add to a command of the core. See `extend`.
EXTENSIONS = {
    "fetch": "serving.commands.watch:watch",
    "show": "integrations.exports.commands:kserve",
    "model import": "integrations.mlflow.command:import_from_mlflow",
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
    command: click.Command = resolve_name(f"polyshare.{place}")
    return command

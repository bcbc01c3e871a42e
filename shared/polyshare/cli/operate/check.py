"""The command `polyshare check`, with which an operator finds damage in a registry or a backup."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.output import Output, echo, style, with_json
from polyshare.cli.stack_options import data_option
from polyshare.core.domain.selection import few
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Conflict, Invalid
from polyshare.registry.settings import Settings
from polyshare.stack.folder import Layout

if TYPE_CHECKING:
    from polyshare.registry.context import Ports
    from polyshare.registry.operations import CheckTally, Damage, DoubtfulImport, Exposure, LeftReport, SuspectModel


@click.command()
@click.argument("backup", required=False, type=click.Path(exists=True, file_okay=False, path_type=Path))
@data_option
@click.option("--cluster", is_flag=True, help="Check the registry on the cluster of KUBECONFIG.")
@click.option("--namespace", metavar="NAME", help="Its namespace.  [default: polyshare]")
@click.option("--restart", is_flag=True, help="Start over, instead of continuing an interrupted check.")
@with_json
def check(
    out: Output, backup: Path | None, data: str | None, cluster: bool, namespace: str | None, restart: bool
) -> int:
    """Compare every file with its digest, and every asset with the ledger. Exit code 1 if anything is damaged.

    This reads the registry of this machine, which can run meanwhile, or the folder BACKUP. An interrupted check
    continues when you run it again.

    It also lists the models that have more readers than their data, those whose answers are refused or may be wrong,
    the logs and reports that earlier erasures have left, imports with doubtful sources, and stopped retraining rules.
    They don't change the exit code.
    """
    if sum(map(bool, (backup, data, cluster))) > 1:
        raise Invalid("check one thing at a time: a backup, --data or --cluster")
    if namespace and not cluster:
        raise Invalid("--namespace goes with --cluster")
    if backup and (backup / "trust_root.json").exists():  # a data folder
        backup, data = None, str(backup)
    if backup:
        checked, damage = _check_backup(out, backup.absolute(), restart)
    elif cluster:
        checked, damage = _check_cluster(out, namespace or "polyshare", restart)
    else:
        with _registry(out, data) as ports:
            checked, damage = _check_registry(out, ports, restart)

    def print_text() -> None:
        _print_exposed(checked.exposed)
        _print_left(checked.left_reports)
        _print_suspect(checked.suspect)
        _print_doubtful(checked.doubtful_imports)
        for alias, reason in checked.stopped_rules.items():
            echo(f"{style('stopped', fg='yellow', bold=True)}  {alias}: {reason}")
        for one in damage:
            echo(f"{style('damaged', fg='red', bold=True)}  {one}")
        verdict = f"problems: {len(damage)}" if damage else "nothing is damaged"
        objects = f"{checked.objects:,} objects ({show_bytes(checked.bytes)})"
        echo(f"checked {checked.assets:,} assets and {objects}; {verdict}")
        if damage and backup:
            echo("If the registry is intact, delete the damaged files from the backup, and back up again.")
        elif any(one.key for one in damage):
            echo("To repair a file, register it again in the same organisation, under any name.")

    counts = {"assets": checked.assets, "objects": checked.objects, "bytes": checked.bytes}
    findings = {
        "exposed": checked.exposed,
        "left_reports": checked.left_reports,
        "suspect": checked.suspect,
        "doubtful_imports": checked.doubtful_imports,
        "stopped_rules": checked.stopped_rules,
    }
    out.answer({"well": not damage, **counts, "damage": damage, **findings}, print_text)
    return 1 if damage else 0


def _print_exposed(exposed: list[Exposure]) -> None:
    if not exposed:
        return
    for exposure in exposed:
        subject = f"{exposure.model} of {exposure.owner}"
        if exposure.translation:
            subject = f"the translation {exposure.translation} of {subject}"
        readers = ", ".join(exposure.readers)
        echo(f"{style('exposed', fg='yellow', bold=True)}  {subject} has more readers than its data: {readers}")
        for values in exposure.unconfirmed:
            echo(f"         it contains {values}")
    echo("Its owner can narrow a model's readers: see docs/access.md#models-that-may-reveal-their-data")


def _print_suspect(suspects: list[SuspectModel]) -> None:
    for suspect in suspects:
        aliases = f" ({', '.join(suspect.aliases)})" if suspect.aliases else ""
        echo(f"{style('suspect', fg='yellow', bold=True)}  {suspect.model}{aliases} of {suspect.owner}")
        for problem in suspect.problems:
            effect = "predictions are refused" if problem.refused else "answers may be wrong"
            echo(f"         {effect}, because {problem.found}; {problem.remedy}")


def _print_doubtful(imports: list[DoubtfulImport]) -> None:
    for one in imports:
        sources = few(one.datasets)
        echo(f"{style('doubtful', fg='yellow', bold=True)}  {one.model} of {one.owner} is linked to {sources}")
        echo("          The link may come from a file that it shares with another model, so no erasure follows it.")
        echo("          Fetch it, and import it again. If it was trained on these data, add --trained-on.")


def _print_left(reports: list[LeftReport]) -> None:
    for report in reports:
        subject = f"{report.model} of {report.owner}"
        echo(f"{style('not erased', fg='yellow', bold=True)}  {subject} still has {few(report.files)}")
        echo(f"            to delete them, run polyshare erase {report.erased}")


def _check_backup(out: Output, folder: Path, restart: bool) -> tuple[CheckTally, list[Damage]]:
    from polyshare.stack.backup import inspect_backup, locked_backup, open_backup, resumable_check

    with locked_backup(folder, writing=False):
        backup = open_backup(folder)
        with resumable_check(f"{folder} {backup.index.time}", restart, out.progress.note) as (checked, save):
            return checked, inspect_backup(backup, checked, out.progress, save)[1]


def _check_registry(out: Output, ports: Ports, restart: bool) -> tuple[CheckTally, list[Damage]]:
    from polyshare.registry.operations import check_registry
    from polyshare.stack.backup import resumable_check

    registry = f"{ports.settings.trust_root['registry']} {ports.settings.data}"
    with resumable_check(registry, restart, out.progress.note) as (checked, save):
        return checked, check_registry(ports, checked, out.progress, save)


def _check_cluster(out: Output, namespace: str, restart: bool) -> tuple[CheckTally, list[Damage]]:
    from polyshare.core.transport.kubernetes import KubernetesApi
    from polyshare.stack.doctor import EarlierResults, ForwardedServers, NoPod, check_in_a_pod, deployed_functions

    api = KubernetesApi.of_kubeconfig(namespace)
    try:
        return check_in_a_pod(api, restart, out.progress.note)
    except NoPod as error:  # the account may not create Jobs, or the cluster can't start the pod
        out.progress.note(f"checking from this machine, because {error.message}")
    with ForwardedServers(EarlierResults(api, deployed_functions(api))).ports() as ports:
        return _check_registry(out, ports, restart)


@contextmanager
def _registry(out: Output, data: str | None) -> Iterator[Ports]:
    """Open the registry to check: inside a cluster, the one in the environment's settings; else a data folder's."""
    has_store = "POLYSHARE_S3_ENDPOINT" in os.environ or "POLYSHARE_STORE_URL" in os.environ
    if data is None and has_store and "POLYSHARE_LEDGER_RPC" in os.environ:
        from polyshare.registry.bootstrap import build
        from polyshare.registry.catalogue import wait_for_network_policy

        settings = Settings.read(os.environ)  # inside a cluster, with the functions' settings
        wait_for_network_policy(settings.database)
        with closing(build(settings)) as ports:
            yield ports
    else:
        from polyshare.stack.embedded import opened_registry
        from polyshare.stack.folder import FORMAT, format_of

        layout = Layout.find(data)
        # `polyshare up` can't migrate format 1. `opened_registry` refuses that format, and advises `polyshare upgrade`.
        if 1 < (format_of(layout) or FORMAT) < FORMAT:
            raise Conflict(f"the registry in {layout.data} has an older format: migrate it first, with polyshare up")
        with opened_registry(layout, out.progress.note) as ports:
            yield ports

"""The command `polyshare prune`, which erases the old versions of a name."""

from __future__ import annotations

import re

import click

from polyshare.cli.output import Output, echo, style, table, when, with_json
from polyshare.cli.units import read_seconds
from polyshare.core.api import Pruned
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Conflict, printable


@click.command()
@click.argument("name")
@click.option("--keep", type=click.IntRange(min=1), metavar="N", help="Keep the N newest usable versions.")
@click.option("--older-than", metavar="AGE", help="Erase only versions older than this, such as 90d or 12w.")
@click.option("--work", is_flag=True, help="Erase only the work files, such as spare checkpoints, and keep the models.")
@click.option("--yes", is_flag=True, help="Don't ask for confirmation.")
@click.option("--dry-run", is_flag=True, help="Only show what would be erased.")
@with_json
def prune(
    out: Output, name: str, keep: int | None, older_than: str | None, work: bool, yes: bool, dry_run: bool
) -> None:
    """Erase the old versions of ORG/NAME, with their translations. This can't be undone.

    Versions with an alias, sources of other assets, and the version that the plain name means always stay.
    """
    if keep is None and older_than is None and not work:
        raise click.UsageError("Missing option '--keep' or '--older-than'.")
    seconds = None if older_than is None else _age(older_than)
    with out.client() as client:
        plan = client.prune(name, keep=keep, older_than=seconds, work=work)
        if dry_run or not plan.versions:
            out.answer(plan, lambda: _print_plan(plan, work))
            return
        if not out.as_json:
            _print_plan(plan, work)
        if not yes:
            _ask(name, plan, work)
        done = client.prune(name, keep=keep, older_than=seconds, work=work, confirm=[one.id for one in plan.versions])
    out.answer(done, lambda: _print_result(plan, done, work))


def _age(text: str) -> int:
    seconds = read_seconds(text)
    is_ambiguous = re.search(r"[\d.]\s*m?\s*$", text, re.IGNORECASE)  # 90 would be seconds, and 6m minutes
    if seconds is None or is_ambiguous:
        raise click.BadParameter(f"{text!r} is not an age such as 90d, 12w, 36h or 30min", param_hint="--older-than")
    return seconds


def _ask(name: str, plan: Pruned, work: bool) -> None:
    question = f"This can't be undone. Erase {_amount(plan, work)} of {printable(name)}?"
    try:
        click.confirm(question, abort=True, err=True)
    except click.Abort as error:
        raise Conflict("nothing was erased: answer y, or confirm with --yes") from error


def _print_plan(plan: Pruned, work: bool) -> None:
    rows, action = [], "erase its work files" if work else "erase"
    for one in sorted([*plan.versions, *plan.kept], key=lambda one: one.version):
        rows.append((one.version, when(one.created), f"keep: {one.reason}" if one.reason else action))
    table(["VERSION", "REGISTERED", "PLAN"], rows)
    echo(f"would erase {_amount(plan, work)}" if plan.versions else "nothing to erase")


def _print_result(plan: Pruned, done: Pruned, work: bool) -> None:
    planned = {one.id for one in plan.versions}
    for one in done.kept:
        if one.id in planned:
            echo(f"kept version {one.version} after all: {one.reason}")
    echo(f"{style('erased', fg='red', bold=True)} {_amount(done, work)}")


def _amount(found: Pruned, work: bool) -> str:
    noun = "version" if len(found.versions) == 1 else "versions"
    part = "the work files of " if work else ""
    return f"{part}{len(found.versions)} {noun} ({show_bytes(found.bytes)})"

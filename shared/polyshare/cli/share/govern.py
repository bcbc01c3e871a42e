"""The commands for access to assets: `polyshare share`, `unshare`, `visibility`, `grants` and `audit`."""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

import click

from polyshare.cli.evaluate.scorer import ScorerOptions, describe, with_scorer
from polyshare.cli.options import REVEAL, SAME_FILES, reading_parameters
from polyshare.cli.output import (
    Output,
    echo,
    fields,
    following,
    look_up_reference,
    next_page,
    style,
    table,
    when,
    with_json,
)
from polyshare.cli.units import moment
from polyshare.core.api import LEAST_ROWS, Audited, EvaluationGrant, Grant, Grants, SameFiles
from polyshare.core.domain.assets import Visibility
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict

if TYPE_CHECKING:
    from polyshare.client import Client

_yes_option = click.option("--yes", is_flag=True, help="Confirm all kinds of row values that a model contains.")


@click.command()
@click.argument("ref")
@click.argument("organisation")
@click.option("--until", metavar="30d|2027-01-31", help="When the grant expires.  [default: never]")
@click.option(
    "--evaluate-only",
    "count",
    type=click.IntRange(1, 10_000),
    metavar="N",
    help="Allow N evaluations on this dataset in all, with rounded scores, instead of reading it.",
)
@click.option(
    "--least-rows",
    type=click.IntRange(10),
    metavar="100",
    help="With --evaluate-only: give no scores on fewer rows.  [default: 100]",
)
@click.option("--show-columns", is_flag=True, help="With --evaluate-only: show the names and types of the columns.")
@reading_parameters
@with_scorer
@REVEAL
@_yes_option
@with_json
def share(
    out: Output,
    ref: str,
    organisation: str,
    until: str | None,
    count: int | None,
    least_rows: int | None,
    show_columns: bool,
    parameters: dict[str, str],
    scorer: ScorerOptions,
    reveal: list[Reveal],
    yes: bool,
) -> None:
    """Let another organisation read an asset or follow an alias, or only evaluate its models on a dataset."""
    expires = moment(until)
    if count is None and (least_rows or show_columns or parameters or scorer.keywords):
        raise click.UsageError("--least-rows, --show-columns, --param and --source need --evaluate-only N")
    with out.client() as client:
        if count is None:
            found = _confirmed(out, partial(client.share, ref, organisation, expires=expires), reveal, yes)
        else:
            found = client.share_to_evaluate(
                ref,
                organisation,
                count,
                least_rows=least_rows or LEAST_ROWS,
                parameters=parameters,
                show_columns=show_columns,
                scorer=scorer.register(out, client, ref),
                expires=expires,
            )
    _print_warnings(found)
    out.answer(found, lambda: _print(found))


@click.command()
@click.argument("ref")
@click.argument("organisation")
@with_json
def unshare(out: Output, ref: str, organisation: str) -> None:
    """End another organisation's access to an asset. Copies that it has fetched remain."""
    with out.client() as client:
        found = client.unshare(ref, organisation)
    out.note(f"{ref} is no longer shared with {organisation}")
    out.answer(found, lambda: _print(found))


@click.command()
@click.argument("ref")
@click.argument("to", type=click.Choice([v.value for v in Visibility]))
@SAME_FILES
@click.option("--fewer-readers", is_flag=True, help="Narrow several versions, even if an alias then loses readers.")
@REVEAL
@_yes_option
@with_json
def visibility(
    out: Output, ref: str, to: str, same_files: SameFiles, fewer_readers: bool, reveal: list[Reveal], yes: bool
) -> None:
    """Set who can read an asset. Organisations that it is shared with keep their access.

    For a name without a version, a narrower visibility applies to all its versions.
    """
    with out.client() as client:
        change = partial(client.set_visibility, ref, Visibility(to), same_files=same_files, fewer_readers=fewer_readers)
        found = _confirmed(out, change, reveal, yes)
    _print_warnings(found)
    out.answer(found, lambda: _print(found))


@click.command()
@click.argument("ref")
@with_json
def grants(out: Output, ref: str) -> None:
    """Show an asset's visibility, and the organisations that it is shared with."""
    with out.client() as client:
        found = client.grants(ref)
    _print_warnings(found)
    out.answer(found, lambda: _print(found))


@click.command()
@click.option("--organisation", metavar="ORG", help="Organisation.  [default: your own]")
@click.option("--asset", metavar="REF", help="Only this asset.")
@click.option("--person", metavar="NAME", help="Only this person, their tokens, and changes of their role.")
@click.option("--action", help='Only this action, such as register or "set role".')
@click.option("--since", metavar="7d|2027-01-31", help="Only from this time on. A duration counts back from now.")
@click.option("--until", metavar="7d|2027-01-31", help="Only before this time.")
@click.option("--cursor", help="Next page: the cursor printed after the previous one.")
@with_json
def audit(out: Output, since: str | None, until: str | None, cursor: str | None, **filters: str | None) -> None:
    """Show the audit log of an organisation, newest first."""
    start = moment(since, "--since", direction=-1)
    end = moment(until, "--until", direction=-1)
    with out.client() as client:
        found = client.audit(**filters, since=start, until=end, cursor=cursor)
        out.answer(found, lambda: _print_audit(client, found.entries))
    if found.cursor and not out.as_json:
        next_page("audit", **filters, since=since, until=until, cursor=found.cursor)


def _confirmed(out: Output, change: Callable[..., Grants], reveal: list[Reveal], yes: bool) -> Grants:
    """Call `change`, which changes an asset's readers, and get the user's confirmation if the registry demands it.

    The registry refuses if a model would reveal values of its training rows, of kinds that are not in `reveal`. With
    `yes`, these kinds count as confirmed. Otherwise a user at a terminal is asked. Raises Conflict without a
    confirmation.
    """
    try:
        return change(reveal=reveal)
    except Conflict as refusal:
        kinds = refusal.fields.get("reveal")
        is_terminal = sys.stdin is not None and sys.stdin.isatty() and sys.stderr.isatty()
        asks = is_terminal and not out.as_json
        if not kinds or not (yes or asks):
            raise
        revealed = refusal.message.partition(": to confirm that")[0]
        if not yes and not click.confirm(f"{revealed}. Reveal them now?", err=True):
            raise Conflict("nothing was changed") from refusal
    return change(reveal=kinds)


def _print_warnings(found: Grants) -> None:
    for warning in found.warnings:
        echo(f"{style('warning', fg='yellow', bold=True)}: {warning}", err=True)


def _print_audit(client: Client, entries: list[Audited]) -> None:
    ids = {entry.asset for entry in entries if entry.asset}
    names = {one: look_up_reference(client, one) for one in ids}
    rows = []
    for entry in entries:
        asset = names[entry.asset] if entry.asset else ""
        rows.append((when(entry.at), entry.subject, entry.action, asset, _details(entry)))
    table(["TIME", "WHO", "WHAT", "ASSET", "DETAILS"], rows)


def _details(entry: Audited) -> str:
    details = dict(entry.detail or {})
    if "expires" in details:
        details["expires"] = _expiry(details["expires"])
    return " ".join(f"{name}={value}" for name, value in details.items())


def _print(found: Grants) -> None:
    fields([("visibility", found.visibility), ("has the readers of", found.follows)])
    if found.versions:
        echo(f"these versions have that visibility too: {few(found.versions, 10)}")
    if found.grants:
        table(["SHARED WITH", "BY", "SINCE", "UNTIL"], [_row(grant) for grant in found.grants])
    if found.evaluate_only:
        rows = [(*_row(grant), f"{grant.used} of {grant.terms.evaluations}") for grant in found.evaluate_only]
        table(["MAY ONLY EVALUATE", "BY", "SINCE", "UNTIL", "USED"], rows)
    for grant in found.evaluate_only:
        _print_terms(grant)
    if count := len(found.narrowed) + found.narrowed_unlisted:
        names = f": {few(found.narrowed, 10)}" if found.narrowed else ""
        others = f", and {found.narrowed_unlisted:,} that you can't read" if names and found.narrowed_unlisted else ""
        echo(f"{count:,} of the models that were made from it lost these readers too{names}{others}")
    for translation, readers in found.wider_translations.items():
        echo(style(f"its translation {translation} is also readable by {readers}", fg="yellow"))
        following(f"polyshare grants {translation}")


def _row(grant: Grant) -> tuple[str, ...]:
    follows = "".join(f", follows @{alias}" for alias in grant.aliases)
    return grant.organisation + follows, grant.by, when(grant.at), _expiry(grant.expires)


def _expiry(expires: float | None) -> str:
    return "never" if expires is None else when(expires)


def _print_terms(grant: EvaluationGrant) -> None:
    if columns := ", ".join(f"{name} ({kind})" for name, kind in grant.terms.columns.items()):
        echo(f"{grant.organisation} sees the columns {columns}")
    if scorer := grant.terms.scorer:
        echo(f"{grant.organisation} gets {', '.join(scorer.names)} from the scoring program {describe(scorer)}")
    elif "target" not in grant.terms.parameters:
        echo(f"{grant.organisation} is scored on the default labels; to name their column, add --param target=COLUMN")

"""The commands `polyshare revoke` and `polyshare erase`, which also print the affected assets, aliases and readers.

Other versions of the name can have the same files. The option --same-files (`same_files`) says whether the command
applies to them too ("all"), or only to the named version ("this"). It is None if the user has not chosen.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from typing import TYPE_CHECKING

import click

from polyshare.cli.options import SAME_FILES
from polyshare.cli.output import (
    Output,
    echo,
    fields,
    following,
    label,
    look_up_reference,
    style,
    table,
    warn,
    when,
    with_json,
)
from polyshare.core.advice import shell
from polyshare.core.api import Descendant, Governed, InboxCopy, SameFiles, WorkLoss
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.recall import choice_needed
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict, PolyshareError, printable

_SHOWN_KEYS = 20

if TYPE_CHECKING:
    from polyshare.client import Client

_DRY_RUN = click.option("--dry-run", is_flag=True, help="Only show what is affected.")


@click.command()
@click.argument("ref")
@click.option("--reason", help="Shown to everyone who can still read the asset.  [required without --dry-run]")
@click.option("--descendants", is_flag=True, help="Also revoke everything made from it that you are allowed to revoke.")
@SAME_FILES
@_DRY_RUN
@with_json
def revoke(out: Output, ref: str, reason: str | None, descendants: bool, same_files: SameFiles, dry_run: bool) -> None:
    """Mark an asset and its translations on the ledger as not to be used. This can't be undone."""
    if dry_run:
        _dry_run(out, ref, _print)
        return
    if reason is None:
        raise click.UsageError("Missing option '--reason'.")
    with out.client() as client:
        found = client.revoke(ref, reason, descendants=descendants, same_files=same_files)
        out.answer(
            found,
            lambda: _print_revoked(found, _revoked_version(client, found.id), reason, is_alone=same_files == "this"),
        )


def _revoked_version(client: Client, asset: str) -> str:
    """The name of the revoked version, or its UUID if the lookup fails: the revocation has already succeeded."""
    try:
        return look_up_reference(client, asset)
    except PolyshareError:
        return asset


def _print_revoked(found: Governed, version: str, reason: str, *, is_alone: bool) -> None:
    """Print a revocation, its effects and the next commands. `is_alone` means that the user chose --same-files this.

    The suggested command names the exact `version`, because after a rollback an alias points to a good version.
    """
    echo(f"{style('revoked', fg='red', bold=True)} {version}: {reason}")
    _print(found, others="source revoked")
    if any(one.governable and not one.revoked for one in found.descendants):
        command = shell.join(["polyshare", "revoke", version, "--reason", reason, "--descendants"])
        command += " --same-files this" if is_alone else ""
        echo(f"to also revoke what was made from it, run {command}")
    if found.aliases:
        warn("servers refuse the recalled versions; point each alias at a good version")
    for one in found.aliases:
        name, _, alias = one.partition("@")
        following(f"polyshare alias set {name}@VERSION {alias}")


@click.command()
@click.argument("ref")
@click.option("--yes", metavar="UUID", help="Confirm with the asset's UUID instead of a prompt.")
@click.option("--descendants", is_flag=True, help="Also erase everything made from it, including evaluations.")
@SAME_FILES
@click.option(
    "--containing",
    multiple=True,
    metavar="PATH",
    help="Erase all versions of the name REF that have this file, folder or pattern; repeatable.",
)
@click.option("--remove-scores", is_flag=True, help="Also remove the erased scores from the histories of aliases.")
@_DRY_RUN
@with_json
def erase(
    out: Output,
    ref: str,
    yes: str | None,
    descendants: bool,
    same_files: SameFiles,
    containing: tuple[str, ...],
    remove_scores: bool,
    dry_run: bool,
) -> int:
    """Delete the files and metadata of an asset and its translations. Only unreadable records stay on the ledger.

    The trainings that read the asset, and those that resumed them, lose their logs, reports and work files. Their
    models stay, unless you add --descendants. The exit code is 1 if you can't erase all that you have asked for.
    """
    # `versions` is the choice that the registry will apply, including its defaults. The request sends `same_files`.
    versions = same_files
    if containing or (descendants and same_files is None):
        versions = "all"
    if dry_run:
        _dry_run(out, ref, lambda found: _print_losses(found, versions, descendants=descendants), containing)
        return 0
    with out.client() as client:
        affected = client.impact(ref, containing=containing)
        if affected.versions and versions is None:  # the registry would refuse, so fail before the prompt
            raise choice_needed(ref, list(map(reference_of, affected.versions)))
        for line in _further_losses(affected, versions, descendants=descendants):
            echo(line, err=True)
        found = client.erase(
            ref,
            confirm=yes or _ask(client, affected.id, descendants=descendants),
            descendants=descendants,
            same_files=same_files,
            containing=containing,
            remove_scores=remove_scores,
        )
    remaining = [version for version in found.versions if not version.erased]

    def print_text() -> None:
        echo(f"{style('erased', fg='red', bold=True)} {found.id}")
        _print(found)
        if descendants and found.ungoverned:
            warn(f"{found.ungoverned:,} of its descendants remain: ask their owners or an admin to erase them")
        if found.aliases:
            warn("servers keep their copies of an erased version: to stop them, revoke it too")
        following(f"polyshare status {found.id}")

    out.answer(found, print_text)
    return 1 if remaining or (descendants and found.ungoverned) else 0


def _ask(client: Client, asset_id: str, *, descendants: bool) -> str:
    """The UUID that the user types to confirm an erasure. Raises Conflict without a terminal."""
    asset = client.status(asset_id)
    what = printable(reference_of(asset))
    if descendants:
        what += " and its descendants"
    elif asset.translation:
        what += " and its translations"
    try:
        return str(click.prompt(f"This can't be undone. Type {asset.id} to erase {what}", err=True))
    except click.Abort as error:
        raise Conflict(f"nothing was erased: confirm with --yes {asset.id}") from error


def _dry_run(out: Output, ref: str, show: Callable[[Governed], None], containing: Sequence[str] = ()) -> None:
    with out.client() as client:
        found = client.impact(ref, containing=containing)
        out.note(f"dry run: {look_up_reference(client, found.id)} was not changed")
    out.answer(found, lambda: show(found))


def _print_losses(found: Governed, versions: SameFiles, *, descendants: bool) -> None:
    _print(found)
    if found.inbox:
        fields([("inbox", _inbox_loss(found.inbox))])
    for line in _further_losses(found, versions, descendants=descendants):
        echo(line)
    choice = " and --same-files all or --same-files this" if found.versions and versions is None else ""
    echo(f"to confirm the erasure, add --yes {found.id}{choice}")


def _further_losses(found: Governed, versions: SameFiles, *, descendants: bool) -> Iterator[str]:
    if versions == "all" and (others := [reference_of(one) for one in found.versions if one.governable]):
        yield f"the erasure also deletes these versions: {few(others, 20)}"
    if descendants:
        yield _descendants_loss(found)
    elif found.work:
        yield _work_loss(found.work)
    if found.with_rows:
        advice = "" if descendants else ", and stay unless you add --descendants"
        yield f"these models contain rows of their data{advice}: {few(found.with_rows, 20)}"


def _descendants_loss(found: Governed) -> str:
    kinds = Counter(one.kind.replace("_", " ") for one in found.descendants if one.governable and not one.erased)
    counts = ", ".join(f"{count:,} {kind}{'s' * (count != 1)}" for kind, count in kinds.items())
    text = f"the erasure also deletes these listed descendants: {counts or 'none'}"
    if found.unlisted:
        text += f"; it also deletes those of {found.unlisted:,} unlisted ones that you govern"
    if found.ungoverned:
        text += f"; {found.ungoverned:,} will remain, because you don't govern them"
    return text


def _work_loss(loss: WorkLoss) -> str:
    count = len(loss.trainings) + loss.unlisted
    text = f"the erasure also deletes the logs, reports and work files of {count:,} of its descendants"
    if loss.trainings:
        text += f", but keeps their models: {', '.join(loss.trainings)}"
    if loss.trainings and loss.unlisted:
        text += f" and {loss.unlisted:,} more"
    return text


def _inbox_loss(copy: InboxCopy) -> str:
    """Say which objects an erasure deletes in the inbox, the bucket from which uploads become datasets.

    `copy.objects` is their number, or None if the inbox can't be listed.
    """
    if copy.objects is None:
        return f"its files in {copy.source} are deleted, unless a live version has them too"
    if not copy.objects:
        return f"nothing is deleted in {copy.source}"
    names = ", ".join(copy.keys[:_SHOWN_KEYS])
    more = f" and {copy.objects - _SHOWN_KEYS:,} more" if copy.objects > _SHOWN_KEYS else ""
    return f"these objects are deleted: {names}{more}"


def _print(found: Governed, others: str = "in use") -> None:
    """Print the affected versions, descendants, aliases, readers and deliveries.

    `others` is the status to show for descendants that are neither revoked nor erased themselves.
    """
    if found.versions:
        table(
            ["OTHER VERSION", "ID", "STANDING"],
            [(reference_of(one), one.id, _of(one, "in use")) for one in found.versions],
        )
    rows = []
    for one in found.descendants:
        name = label(one.organisation, one.name, one.version, "(unnamed)")
        rows.append((name, one.kind.replace("_", " "), one.id, _of(one, others)))
    if rows:
        table(["MADE FROM IT", "KIND", "ID", "STANDING"], rows)
    readers = [*found.fetched_by, *(f"user {one}" for one in found.fetched_by_users)]
    counted = "includes reads of descendants, but not of public assets"
    fields(
        [
            ("descendants", f"{len(rows) + found.unlisted}" + f" ({found.unlisted} not shown)" * bool(found.unlisted)),
            ("aliases", ", ".join(found.aliases) or "none"),
            ("fetched by", f"{', '.join(readers) or 'nobody'} ({counted})"),
        ]
    )
    for made in found.deliveries:
        warn(
            f"{made.model} has left in a delivery, last on {when(made.last)}. No erasure reaches that copy."
            f" After a revocation, send it the recall: polyshare export {made.translation} --as delivery -o FOLDER"
        )
    for warning in found.warnings:
        warn(warning)


def _of(one: Descendant, others: str) -> str:
    marks = {"revoked": one.revoked, "erased": one.erased}
    if withdrawn := [mark for mark, applies in marks.items() if applies]:
        return ", ".join(withdrawn)
    return others if one.governable else f"{others}: ask {one.organisation} to revoke or erase it"

"""The commands `polyshare backup` and `polyshare restore`, for the registry on this machine.

A withdrawal is a change such as a revocation or an erasure. A restore would undo those made after the backup.
"""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.output import Output, echo, following, style, when, with_json
from polyshare.cli.stack_options import data_option
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Invalid
from polyshare.stack.folder import Layout

if TYPE_CHECKING:
    from polyshare.stack.backup import RestoredRegistry

_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)


@click.command()
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@data_option
@click.option("--force", is_flag=True, help="Replace the backup of another registry, or a newer state of this one.")
@click.option("--allow-damaged", is_flag=True, help="Back up a damaged registry, without the files that it lacks.")
@click.option("--retire", is_flag=True, help="Make the last backup before a move: the stopped registry never restarts.")
@with_json
def backup(out: Output, folder: Path, data: str | None, force: bool, allow_damaged: bool, retire: bool) -> None:
    """Back up the registry on this machine to FOLDER, even while it runs. Later backups copy only the changes.

    The previous backup stays until the new one is complete. The copy contains all keys of the registry: keep it as
    safe as the registry.
    """
    from polyshare.stack.backup import back_up

    layout = Layout.find(data)
    done = back_up(
        layout, folder.absolute(), force=force, allow_damaged=allow_damaged, retire=retire, say=out.progress.note
    )

    def print_text() -> None:
        for one in done.damage:
            echo(f"{style('not backed up', fg='red')}  {one}")
        echo(f"{folder} has {done.objects} objects; copied {show_bytes(done.copied_bytes)}")

    out.answer(done, print_text)


@click.command()
@click.argument("folder", type=_FOLDER)
@data_option
@click.option("--later", type=_FOLDER, help="Repeat the withdrawals in this old data folder or newer backup.")
@click.option("--undo-later-changes", is_flag=True, help="Accept that all that was withdrawn later comes back.")
@click.option("--dry-run", is_flag=True, help="Only print those withdrawals, as commands. FOLDER can be a data folder.")
@click.option("--allow-damaged", is_flag=True, help="Restore the intact part of a damaged backup.")
@with_json
def restore(
    out: Output,
    folder: Path,
    data: str | None,
    later: Path | None,
    undo_later_changes: bool,
    dry_run: bool,
    allow_damaged: bool,
) -> None:
    """Check the backup in FOLDER, and make a registry on this machine from it.

    It needs --later or --undo-later-changes, unless the backup was made with --retire. If the command is interrupted,
    run it again. Until it has finished, no registry starts in the data folder.
    """
    from polyshare.stack.backup import restore_backup

    if later and undo_later_changes:
        raise Invalid("use either --later or --undo-later-changes")
    if dry_run:
        _print_withdrawals(out, folder, later)
        return
    layout = Layout.find(data)
    with out.steps() as say:
        done = restore_backup(
            folder.absolute(),
            layout,
            later=later.absolute() if later else None,
            undo_later_changes=undo_later_changes,
            allow_damaged=allow_damaged,
            say=say,
        )

    def print_text() -> None:
        echo(f"restored {done.counts['assets']} assets to {layout.data}, as they were on {when(done.time)}")
        for one in done.damage:
            echo(f"{style('damaged', fg='red')}  {one}")
        for command in done.repeated:
            echo(f"repeated  {command}")
        if later:
            echo(f"The tokens, people, keys and audit log are those of {later}.")
        if undo_later_changes:
            echo("Later withdrawals are undone: revoke tokens, remove people, and repeat revocations and erasures.")
        if later or undo_later_changes:
            _print_losses(done)
        _print_witnesses(done, option="" if data is None else f" --data {shlex.quote(data)}")

    details = {"time": done.time, "damage": done.damage, "witnesses": done.witnesses, "repeated": done.repeated}
    out.answer({**done.counts, **details}, print_text)


def _print_withdrawals(out: Output, folder: Path, later: Path | None) -> None:
    from polyshare.stack.backup import as_commands

    if later is None:
        raise Invalid("--dry-run lists the withdrawals of a later state: name it with --later")
    commands = as_commands(folder.absolute(), later.absolute())

    def print_text() -> None:
        for command in commands:
            echo(command)

    out.answer({"commands": commands}, print_text)


def _print_losses(done: RestoredRegistry) -> None:
    echo("Later assets, results, aliases and grants are lost. Unfinished uploads must start again.")
    echo("The numbers of lost versions will be used again.")
    if done.counts["rerun"]:
        echo(f"Unfinished jobs that will run again: {done.counts['rerun']}.")
    echo("Clients that saw lost records report a rewritten ledger, until their users run polyshare trust accept.")
    echo("The message on each device has the steps for that device.")


def _print_witnesses(done: RestoredRegistry, option: str) -> None:
    from polyshare.registry.ledger import Standing

    for url, standing in done.witnesses.items():
        echo(f"The witness {url} {standing}.")
    if Standing.AHEAD in done.witnesses.values():
        echo(style("So the ledger has lost records, and such a witness never signs this log again.", bold=True))
        echo("Restore a newer backup if you have one. Otherwise, begin a new log:")
        following(f"polyshare witness new-log{option}")
        return
    if Standing.SILENT in done.witnesses.values():
        echo(f"When it answers again, polyshare witness list{option} shows whether it still signs.")
    echo("A server needs its earlier --host, --https-port and --certificate, for up or for service install.")
    following(f"polyshare up{option}")

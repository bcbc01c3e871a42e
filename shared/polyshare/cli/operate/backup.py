"""backup and restore, of the registry on this machine."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.output import Output, echo, following, style, when, with_json
from polyshare.cli.stack_options import data_option
from polyshare.domain.sizes import show_bytes
from polyshare.stack.layout import Layout

if TYPE_CHECKING:
    from polyshare.stack.backup.restore import Restored


@click.command()
@click.argument("folder", type=click.Path(file_okay=False, path_type=Path))
@data_option
@click.option("--force", is_flag=True, help="Replace the backup of another registry, or a newer state of this one.")
@click.option("--allow-damaged", is_flag=True, help="Back up a damaged registry, without the files that it lacks.")
@with_json
def backup(out: Output, folder: Path, data: str | None, force: bool, allow_damaged: bool) -> None:
    """Back up the registry on this machine to FOLDER, even while it runs. Later backups copy only the changes.

    The previous backup stays until the new one is complete. The copy contains all keys of the registry: keep it as
    safe as the registry.
    """
    from polyshare.stack.backup.write import back_up

    layout = Layout.find(data)
    done = back_up(layout, folder.absolute(), force=force, allow_damaged=allow_damaged, say=out.progress.note)

    def print_text() -> None:
        for one in done.damage:
            echo(f"{style('not backed up', fg='red')}  {one}")
        echo(f"{folder} has {done.objects} objects; copied {show_bytes(done.copied_bytes)}")

    out.answer(done, print_text)


@click.command()
@click.argument("folder", type=click.Path(exists=True, file_okay=False, path_type=Path))
@data_option
@click.option("--allow-damaged", is_flag=True, help="Restore the intact part of a damaged backup.")
@with_json
def restore(out: Output, folder: Path, data: str | None, allow_damaged: bool) -> None:
    """Check the backup in FOLDER, and make a registry on this machine from it.

    If the command is interrupted, run it again. Until it has finished, no registry starts in the data folder.
    """
    from polyshare.stack.backup.restore import restore as run

    layout = Layout.find(data)
    with out.steps() as say:
        done = run(folder.absolute(), layout, allow_damaged=allow_damaged, say=say)

    def print_text() -> None:
        echo(f"restored {done.counts['assets']} assets to {layout.data}, as they were on {when(done.time)}")
        _print_losses(done)
        _print_witnesses(done, option="" if data is None else f" --data {shlex.quote(data)}")

    out.answer({**done.counts, "time": done.time, "damage": done.damage, "witnesses": done.witnesses}, print_text)


def _print_losses(done: Restored) -> None:
    for one in done.damage:
        echo(f"{style('damaged', fg='red')}  {one}")
    echo("Any later changes are lost: new assets, results, aliases, and changes of access.")
    echo("The numbers of lost versions will be used again.")
    echo("Repeat later revocations and erasures, and revoke tokens again. Unfinished uploads must start again.")
    if done.counts["rerun"]:
        echo(f"Unfinished jobs that will run again: {done.counts['rerun']}.")
    echo("Clients that saw lost records report a rewritten ledger, until their users run polyshare trust accept.")
    echo("The message on each device has the steps for that device.")


def _print_witnesses(done: Restored, option: str) -> None:
    from polyshare.ledger.embedded.log import Standing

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

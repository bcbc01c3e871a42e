"""The command `polyshare diff`, which compares the files of an asset with another asset or a folder."""

from __future__ import annotations

from pathlib import Path

import click

from polyshare.cli.output import Output, echo, style, with_json


@click.command()
@click.argument("old", metavar="REF")
@click.argument("new", metavar="REF|DIR")
@with_json
def diff(out: Output, old: str, new: str) -> None:
    """List the files that were added, removed or changed from an asset to another one, or to a folder.

    Hidden files in a folder are skipped, as in a registration. No file of an asset is downloaded.
    """
    with out.client() as client:
        changes = client.diff(old, Path(new) if Path(new).exists() else new, progress=out.progress)
    kinds = {
        "added": (changes.added, "green"),
        "removed": (changes.removed, "red"),
        "changed": (changes.changed, "yellow"),
    }

    def print_text() -> None:
        for path, kind in sorted((path, kind) for kind, (paths, _) in kinds.items() for path in paths):
            echo(f"{style(kind.ljust(7), fg=kinds[kind][1])}  {path}")
        counts = (f"{len(paths):,} {kind}" for kind, (paths, _) in kinds.items())
        echo(f"{', '.join(counts)}, {changes.unchanged:,} unchanged")

    out.answer(changes, print_text)

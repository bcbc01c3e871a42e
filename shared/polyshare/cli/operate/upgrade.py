"""The command `polyshare upgrade`, which converts a registry of release 0.1.0."""

from __future__ import annotations

import os
from pathlib import Path

import click

from polyshare.cli.output import Output, echo, fields, with_json
from polyshare.cli.stack_options import data_option
from polyshare.cli.use.trust_root import read_trust
from polyshare.registry.settings import Settings
from polyshare.stack.folder import Layout


@click.command()
@data_option
@click.option("--from-database", metavar="URL", help="On a cluster: the old database.")
@click.option(
    "--from-trust-root",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    metavar="FILE",
    help="On a cluster: the old trust root.",
)
@with_json
def upgrade(out: Output, data: str | None, from_database: str | None, from_trust_root: Path | None) -> None:
    """Convert a registry of release 0.1.0 (format 1). Stop the registry first.

    The old data are kept. After an interruption, run the command again.

    On a cluster, the POLYSHARE_* settings describe the new registry: an empty database, an empty journal bucket, the
    same blobs bucket, and new contracts on the same chain. See docs/upgrade.md.
    """
    if from_database and from_trust_root and not data:
        _cluster(out, from_database, from_trust_root)
    elif from_database or from_trust_root:
        raise click.UsageError("pass both --from-database and --from-trust-root, and no --data")
    else:
        _embedded(out, data)


def _cluster(out: Output, database: str, root: Path) -> None:
    from polyshare.registry.format_1 import upgrade_registry

    counts = upgrade_registry(database, read_trust(root), Settings.read(os.environ), out.note)
    out.answer({"upgraded": True, **counts}, lambda: _print(counts, "start the functions with the same settings"))


def _embedded(out: Output, data: str | None) -> None:
    from polyshare.stack.upgrade import KEPT, upgrade_folder

    layout = Layout.find(data)
    counts, kept = upgrade_folder(layout, out.note), layout.data / KEPT
    if counts is None:
        out.answer({"upgraded": False}, lambda: echo(f"the registry in {layout.data} needs no upgrade"))
        return
    advice = f"start it with polyshare up; remove the old data in {kept} when you no longer need them"
    out.answer({"upgraded": True, **counts, "kept": str(kept)}, lambda: _print(counts, advice))


def _print(counts: dict[str, int], advice: str) -> None:
    fields([(name.replace("_", " "), count) for name, count in counts.items()])
    echo(f"the registry is upgraded: {advice}")

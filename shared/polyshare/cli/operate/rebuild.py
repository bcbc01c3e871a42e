"""The command `polyshare rebuild`, which recreates the database of the registry on this machine."""

from __future__ import annotations

import click

from polyshare.cli.output import echo, echo_json
from polyshare.cli.stack_options import data_option, json_option, reporter
from polyshare.stack.folder import Layout


@click.command()
@data_option
@json_option
def rebuild(data: str | None, as_json: bool) -> None:
    """Rebuild the database from the object store and the ledger. Stop the registry first."""
    from polyshare.stack.embedded import rebuild_database

    layout = Layout.find(data)
    counts = rebuild_database(layout, say=reporter(as_json))
    if as_json:
        echo_json(counts)
    else:
        echo(", ".join(f"{name}: {count}" for name, count in counts.items()))
        echo("the database is rebuilt; start the registry with polyshare up")

"""The command `polyshare queue`, which shows admins the running and waiting jobs."""

from __future__ import annotations

import click

from polyshare.cli.output import Output, cut, table, when, with_json


@click.command()
@with_json
def queue(out: Output) -> None:
    """Show the running and waiting jobs of all organisations. Only for admins."""
    with out.client() as client:
        found = client.queue()

    def print_text() -> None:
        rows = [
            (
                one.position or "–",
                one.state,
                one.action,
                one.organisation,
                one.name or "–",
                one.asset or "–",
                when(one.since),
                one.waits_for or "–",
            )
            for one in found.jobs
        ]
        table(["PLACE", "STATE", "JOB", "ORGANISATION", "NAME", "ID", "REGISTERED", "WAITING"], rows)
        if found.truncated:
            cut(f"more jobs wait behind these {len(rows):,}")

    out.answer(found, print_text)

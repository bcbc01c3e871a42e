"""The command `polyshare cancel`, which ends an upload or a job."""

from __future__ import annotations

from contextlib import suppress

import click

from polyshare.cli.output import Output, echo, following, style, with_json
from polyshare.core.domain.assets import reference_of
from polyshare.errors import NotFound


@click.command()
@click.argument("ref")
@with_json
def cancel(out: Output, ref: str) -> None:
    """Cancel an upload, a training or a translation. Its status says who cancelled it.

    A running training gets SIGTERM and 30 seconds to end. What it has saved is kept.
    """
    with out.client() as client:
        found = client.cancel(ref)
        status = None
        with suppress(NotFound):  # an admin can cancel a private asset without read access
            status = client.status(found.id)

    def print_text() -> None:
        echo(f"{style('cancelled', bold=True)} {ref}")
        if status and status.state != "failed":
            echo("the training is still saving its work")
            following(f"polyshare status {reference_of(status)} --follow")
        elif status and status.report:
            following(f"polyshare fetch {reference_of(status)} --part report")

    out.answer(found, print_text)

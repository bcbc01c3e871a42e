"""cancel."""

from __future__ import annotations

import click

from polyshare.cli.output import Output, echo, style, with_json


@click.command()
@click.argument("ref")
@with_json
def cancel(out: Output, ref: str) -> None:
    """Cancel an upload, a training or a translation. Its status says who cancelled it."""
    with out.client() as client:
        found = client.cancel(ref)
    out.answer(found, lambda: echo(f"{style('cancelled', bold=True)} {ref}"))

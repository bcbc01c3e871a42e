"""export."""

from __future__ import annotations

from pathlib import Path

import click

from polyshare.cli.output import Output, echo, style, with_json

_FORMATS = ["model-signing", "provenance", "cyclonedx", "croissant", "mlmodel"]


@click.command()
@click.argument("ref")
@click.option("--as", "form", type=click.Choice(_FORMATS), required=True, help="The format to write.")
@click.option("--key", type=click.Path(path_type=Path), help="Sign with this EC private key; a PEM file.")
@click.option("-o", "--output", type=click.Path(dir_okay=False, path_type=Path), help="File.  [default: print it]")
@with_json
def export(out: Output, ref: str, form: str, key: Path | None, output: Path | None) -> None:
    """Describe an asset in a form that other tools read and verify."""
    from polyshare.integrations.exports.formats import export as make

    with out.client() as client:
        data = make(client, ref, form, key)
    if output is None:
        for line in data.decode().removesuffix("\n").split("\n"):
            echo(line)
        return
    output.write_bytes(data)
    answer = {"file": str(output), "bytes": len(data), "format": form}
    out.answer(answer, lambda: echo(f"{style('wrote', fg='green', bold=True)} {output}, {len(data):,} bytes"))

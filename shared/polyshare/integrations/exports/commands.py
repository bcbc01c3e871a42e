"""export, and show --kserve."""

from __future__ import annotations

from pathlib import Path

import click

from polyshare.cli.extension import Plain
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


@click.command()
@click.option("--kserve", is_flag=True, help="Only print a manifest for KServe, which serves the ONNX translation.")
@with_json
def kserve(out: Output, plain: Plain, ref: str, files: bool, kserve: bool, **_: object) -> int | None:
    if files or not kserve:
        return plain()
    from polyshare.integrations.exports.formats import manifest

    with out.client() as client:
        text = manifest(client, ref)

    def print_text() -> None:
        for line in text.removesuffix("\n").split("\n"):
            echo(line)

    out.answer({"manifest": text}, print_text)
    return None

"""The command `polyshare export`, and the option --kserve that extends `polyshare show`."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.extension import Plain
from polyshare.cli.options import REVEAL
from polyshare.cli.output import Output, echo, fields, following, style, with_json
from polyshare.core.advice import shell
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.sizes import show_bytes
from polyshare.toolkit.reports import counted

if TYPE_CHECKING:
    from polyshare.client import WrittenDelivery

_FORMATS = ["model-signing", "provenance", "cyclonedx", "croissant", "mlmodel"]
_FOLDERS = ["delivery", "oci"]


@click.command()
@click.argument("ref")
@click.option("--as", "form", type=click.Choice([*_FOLDERS, *_FORMATS]), required=True, help="The format to write.")
@click.option("--key", type=click.Path(path_type=Path), help="Sign with this EC private key; a PEM file.")
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="A file, or a delivery's or an image's folder.  [default: print it]",
)
@REVEAL
@with_json
def export(out: Output, ref: str, form: str, key: Path | None, output: Path | None, reveal: list[Reveal]) -> None:
    """Write a model for another site, or describe an asset in a form that other tools read and verify.

    A delivery is a folder with the model, its translation, its approval and their proofs. That of a recalled model has
    only the recall. `oci` is the same folder as an OCI image layout; REF can then also be a delivery's folder.
    """
    if form in _FOLDERS:
        if output is None or key is not None:
            raise click.UsageError(f"--as {form} needs a folder (-o), and takes no --key")
        _deliver(out, ref, output, reveal, oci=form == "oci")
        return
    if output is not None and output.is_dir():
        raise click.UsageError(f"--as {form} writes a file, but {output} is a folder")
    from polyshare.client.integrations import export as make

    with out.client() as client:
        data = make(client, ref, form, key)
    if output is None:
        for line in data.decode().removesuffix("\n").split("\n"):
            echo(line)
        return
    output.write_bytes(data)
    answer = {"file": str(output), "bytes": len(data), "format": form}
    out.answer(answer, lambda: echo(f"{style('wrote', fg='green', bold=True)} {output}, {len(data):,} bytes"))


def _deliver(out: Output, ref: str, folder: Path, reveal: list[Reveal], *, oci: bool) -> None:
    from polyshare.client import image_of
    from polyshare.verify.checks import is_delivery

    if oci and is_delivery(Path(ref)):
        written = image_of(Path(ref), folder)
    else:
        with out.client() as client:
            written = client.deliver(ref, folder, oci=oci, reveal=reveal, progress=out.progress)
    out.answer(written, lambda: _print_written(written))


def _print_written(written: WrittenDelivery) -> None:
    folder = shell.quote(written.folder)
    if written.model is None:
        echo(f"{style('wrote', fg='green', bold=True)} {written.folder}, which has only the recall of the model")
        following(f"polyshare model import {folder}    at each site that has the model")
        return
    echo(f"{style('wrote', fg='green', bold=True)} {written.folder}: {written.model}, {show_bytes(written.bytes)}")
    fields(
        [
            ("alias", written.alias or "none points to this version"),
            (
                "scores",
                f"of {counted(written.scores, 'evaluation')}"
                if written.scores
                else "none that you may disclose have earned an alias",
            ),
            ("recalls", f"of {counted(written.recalls, 'earlier version')}" if written.recalls else None),
            ("digest", written.digest),
        ]
    )
    if written.digest:
        following(f"skopeo copy --all --preserve-digests oci:{folder} docker://REGISTRY/NAME:TAG")
    else:
        following(f"polyshare model import {folder}    at the other site")


@click.command()
@click.option("--kserve", is_flag=True, help="Only print a manifest for KServe, which serves the ONNX translation.")
@with_json
def kserve(out: Output, plain: Plain, ref: str, files: bool, kserve: bool, **_: object) -> int | None:
    if files or not kserve:
        return plain()
    from polyshare.client.integrations import kserve_manifest

    with out.client() as client:
        text = kserve_manifest(client, ref)

    def print_text() -> None:
        for line in text.removesuffix("\n").split("\n"):
            echo(line)

    out.answer({"manifest": text}, print_text)
    return None

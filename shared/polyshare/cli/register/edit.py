"""The command `polyshare edit`, which registers a next version with corrected metadata."""

from __future__ import annotations

from pathlib import Path

import click

from polyshare.cli.options import pairs
from polyshare.cli.output import Output, with_json
from polyshare.cli.register.options import META, SIGN, UNSET
from polyshare.cli.register.registered import print_registered
from polyshare.core.domain.assets import reference_of


@click.command()
@click.argument("ref")
@META
@UNSET
@SIGN
@with_json
def edit(out: Output, ref: str, metadata: tuple[str, ...], unset: tuple[str, ...], sign: Path | None) -> None:
    """Correct the metadata of a dataset or an imported model, such as with --meta description="Handwritten digits".

    Records never change, so this registers a next version with the same files, without transferring them. It keeps the
    other fields and the visibility. Aliases and shares stay with the previous version.
    """
    values = pairs(metadata, "--meta")
    with out.client() as client:
        registered = client.edit(ref, metadata=values, unset=unset, sign=sign, progress=out.progress)
    out.answer(registered, lambda: print_registered(registered, f"polyshare show {reference_of(registered)}"))

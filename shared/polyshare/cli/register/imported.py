"""`polyshare model import`."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import click

from polyshare.cli.find.follow import follow_asset
from polyshare.cli.options import ALLOW_REVOKED, pairs
from polyshare.cli.output import (
    Output,
    with_json,
)
from polyshare.cli.register.options import (
    ALLOW_STALE,
    META,
    NAME,
    ORGANISATION,
    PATH_OR_URL,
    SIGN,
    UNSET,
    VISIBILITY,
    selecting,
)
from polyshare.cli.register.registered import print_registered
from polyshare.domain.assets import reference_of


@click.command("import")
@click.argument("path", type=PATH_OR_URL)
@click.option(
    "--trained-on", multiple=True, metavar="REF", help="Registered dataset that the model was trained on; repeatable."
)
@click.option("--all-formats", is_flag=True, help="With hf://: download the weights in all formats, not only in one.")
@click.option(
    "--unpack", is_flag=True, help="Register the files of a .tar.gz archive, such as SageMaker's model.tar.gz."
)
@click.option(
    "--example",
    type=click.Path(exists=True),
    help="Also translate the model, and check it on these rows and their column polyshare_answer. They stay private.",
)
@NAME
@ORGANISATION
@META
@UNSET
@VISIBILITY
@SIGN
@ALLOW_REVOKED
@ALLOW_STALE
@selecting
@with_json
def import_model(
    out: Output, path: Path | str, metadata: tuple[str, ...], example: str | None, **options: Any
) -> int | None:
    """Register a model that was trained elsewhere. It is always labelled as imported.

    PATH can be a URL: hf://ORG/NAME, s3://BUCKET/FOLDER, or https://…#sha256=HEX.
    """
    given_fields = pairs(metadata, "--meta")
    with out.client() as client:
        registered = client.import_model(path, metadata=given_fields, progress=out.progress, **options)
        if example is not None:
            if not out.as_json:
                print_registered(registered)
            translation = client.translate(
                registered.id, example=example, allow_revoked=options["allow_revoked"], progress=out.progress
            )
            return follow_asset(out, client, translation.id, is_announced=True)
    out.answer(registered, lambda: print_registered(registered, f"polyshare show {reference_of(registered)}"))
    return None

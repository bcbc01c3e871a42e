"""The command `polyshare model import`, which registers a model that was trained elsewhere."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import click

from polyshare.cli.find.follow import follow_asset
from polyshare.cli.options import ALLOW_REVOKED, pairs
from polyshare.cli.output import (
    Output,
    with_json,
)
from polyshare.cli.register.delivery import print_imported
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
from polyshare.core.domain.assets import reference_of

_OF_DELIVERIES = "name", "organisation", "visibility", "sign", "allow_revoked"  # the options that apply to a delivery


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

    PATH can also be a delivery from `polyshare export --as delivery`, which keeps its translation and its proofs, and
    starts private. A later delivery of the same model brings newer proofs or a recall.
    """
    from polyshare.client import is_meant_as_delivery

    given_fields = pairs(metadata, "--meta")
    if is_meant_as_delivery(Path(path)):
        _import_delivery(out, Path(path), given_fields, options | {"example": example})
        return None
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


def _import_delivery(out: Output, path: Path, metadata: Mapping[str, Any], options: Mapping[str, Any]) -> None:
    chosen = {name: value for name, value in options.items() if value}
    if others := sorted(chosen.keys() - set(_OF_DELIVERIES)):
        raise click.UsageError(f"a delivery is imported as it is: leave out --{others[0].replace('_', '-')}")
    with out.client() as client:
        imported = client.import_delivery(path, metadata=metadata, progress=out.progress, **chosen)
    out.answer(imported, lambda: print_imported(imported))

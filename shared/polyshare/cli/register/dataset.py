"""The command `polyshare dataset add`, which registers a file or a folder as a dataset."""

from __future__ import annotations

from itertools import islice
from pathlib import Path
from typing import Any

import click

from polyshare.cli.options import pairs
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
from polyshare.core.domain.assets import Visibility, reference_of

_FILES_TO_JUDGE = 200


@click.group()
def dataset() -> None:
    """Register datasets."""


@dataset.command("add")
@click.argument("path", type=PATH_OR_URL)
@NAME
@ORGANISATION
@META
@UNSET
@VISIBILITY
@SIGN
@ALLOW_STALE
@click.option("--allow-revoked", is_flag=True, help="Accept the files of a version that your organisation revoked.")
@selecting
@click.option("--split", metavar="0.2|test=GLOB", help="Sort the files into train/ and test/, by fraction or pattern.")
@with_json
def add_dataset(
    out: Output,
    path: Path | str,
    name: str | None,
    organisation: str | None,
    metadata: tuple[str, ...],
    unset: tuple[str, ...],
    visibility: Visibility | None,
    sign: Path | None,
    split: str | None,
    allow_stale: bool,
    allow_revoked: bool,
    **selection: Any,
) -> None:
    """Register a file or a folder as a dataset.

    PATH can be a URL: hf://datasets/ORG/NAME, s3://BUCKET/FOLDER, or https://…#sha256=HEX.
    After an interruption, run the same command to resume. Hidden files are left out, unless they are data.
    """
    values = pairs(metadata, "--meta")
    with out.client() as client:
        registered = client.add_dataset(
            path,
            name=name,
            organisation=organisation,
            metadata=values,
            unset=unset,
            visibility=visibility,
            split=split,
            sign=sign,
            allow_stale=allow_stale,
            allow_revoked=allow_revoked,
            progress=out.progress,
            **selection,
        )

    def print_text() -> None:
        train = f"--dataset {reference_of(registered)} --image {_trainer_for(Path(path))} --name NAME --follow"
        print_registered(registered, f"polyshare model add {train}")

    out.answer(registered, print_text)


def _trainer_for(folder: Path) -> str:
    """The environment whose built-in trainer suits a dataset, judged by its first files. Only uv:torch takes images."""
    if not folder.is_dir():
        return "uv:sklearn"
    from polyshare.toolkit.tables import IMAGES

    suffixes = [file.suffix.lower() for file in islice(folder.rglob("*.*"), _FILES_TO_JUDGE)]
    images = sum(suffix in IMAGES for suffix in suffixes)
    return "uv:torch" if images > len(suffixes) / 2 else "uv:sklearn"

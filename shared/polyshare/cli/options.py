"""Options that several commands share."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click

from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.row_values import Reveal
from polyshare.core.domain.values import read_metadata, read_pairs
from polyshare.errors import Invalid


def _read_parameters(_context: click.Context, _option: click.Parameter, pairs: tuple[str, ...]) -> dict[str, str]:
    try:
        return {name: str(value) for name, value in read_pairs(pairs, str).items()}
    except Invalid as error:
        raise click.BadParameter(error.message) from error


reading_parameters = click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="NAME=VALUE",
    callback=_read_parameters,
    help="How to read the dataset, such as target=COLUMN for its labels; repeatable.",
)

SAME_FILES = click.option(
    "--same-files",
    type=click.Choice(["all", "this"]),
    help="If other versions of the name have the same files: take them too, or only this one.",
)
ALLOW_REVOKED = click.option(
    "--allow-revoked", is_flag=True, help="Accept assets that are revoked, or made from a revoked asset."
)

REVEAL = click.option(
    "--reveal",
    multiple=True,
    type=click.Choice([kind.value for kind in Reveal]),
    callback=lambda _context, _option, kinds: list(map(Reveal, kinds)),
    help="Confirm that readers without access to the data get the model's row values of this kind; repeatable.",
)


def pairs(arguments: tuple[str, ...], option: str, read: Callable[[str], Scalar] = read_metadata) -> dict[str, Any]:
    """Read KEY=VALUE options."""
    try:
        return read_pairs(arguments, read)
    except Invalid as error:
        raise click.BadParameter(error.message, param_hint=option) from error

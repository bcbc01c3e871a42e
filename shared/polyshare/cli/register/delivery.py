"""Prints the result of `polyshare model import` for a delivery, a folder with a model from another registry."""

from __future__ import annotations

from polyshare.cli.output import echo, fields, following, style, warn, when
from polyshare.core.api import Imported
from polyshare.core.domain.assets import reference_of


def print_imported(imported: Imported) -> None:
    for recalled in imported.recalled:
        echo(f"{recalled} is {style('revoked', fg='red', bold=True)}, because its origin has recalled it")
    if imported.recalled_unlisted:
        echo(f"{imported.recalled_unlisted:,} imports that you can't read are {style('revoked', fg='red', bold=True)}")
    if imported.recalled or imported.recalled_unlisted:
        warn("servers refuse the recalled versions; no alias should point at them")
    if imported.model is None:
        return
    name = reference_of(imported.model)
    echo(f"{style('imported', fg='green', bold=True)} {name}, which is {imported.origin} at its origin")
    proven = imported.proven_at and f"not recalled there as of {when(imported.proven_at)}"
    fields([("id", imported.model.id), ("translation", imported.translation), ("proof", proven)])
    following(f"polyshare alias set {name} production" if imported.model.name else f"polyshare show {name}")

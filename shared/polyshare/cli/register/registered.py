"""Prints the name, the id and the contract of a newly registered asset."""

from __future__ import annotations

from polyshare.cli.output import (
    echo,
    fields,
    following,
    label,
    style,
)
from polyshare.core.api import Registered


def print_registered(registered: Registered, then: str | None = None) -> None:
    name = label(registered.organisation, registered.name, registered.version, "without a name")
    echo(f"{style('registered', fg='green', bold=True)} {registered.kind.replace('_', ' ')} {name}")
    contract = registered.address
    if not registered.anchored:
        contract += "  (not on the ledger yet)"
    fields([("id", registered.id), ("contract", contract)])
    if then is not None:
        following(then)

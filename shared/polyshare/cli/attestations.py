"""The options and the output for attestations, which `reproduce`, `conform` and `show` share.

An attestation is an organisation's statement on the ledger: the outcome of repeating a job or testing a translation.
"""

from __future__ import annotations

import functools
from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.output import Output, echo, heading, style, table

if TYPE_CHECKING:
    from polyshare.client import Client
    from polyshare.core.api import AssetDocument, Attestation, Repeated

COLOURS = {"MATCH": "green", "SAME-MODEL": "green", "MISMATCH": "red", "DIFFERENT-ENVIRONMENT": "yellow"}


@dataclass(frozen=True, slots=True)
class AttestOptions:
    """The values of --attest (`wanted`), --organisation and --sign."""

    wanted: bool
    organisation: str | None
    sign: Path | None

    def __call__(
        self, client: Client, document: AssetDocument, outcome: Repeated, machine: Mapping[str, str], detail: str = ""
    ) -> Attestation | None:
        """Record the outcome on the ledger, and return the attestation. Returns None without --attest."""
        if not self.wanted:
            return None
        return client.attest(document, outcome, machine, detail=detail, organisation=self.organisation, sign=self.sign)


def with_attest(command: Callable[..., int | None]) -> Callable[..., int | None]:
    """Add the options of an attestation; the command gets them as `attest`."""

    @click.option("--attest", "wanted", is_flag=True, help="Record the outcome on the ledger, where others can see it.")
    @click.option("--organisation", metavar="ORG", help="Organisation that attests it, if you belong to several.")
    @click.option(
        "--sign",
        type=click.Path(exists=True, dir_okay=False, path_type=Path),
        metavar="KEY",
        help="Sign the attestation with this Ed25519 SSH key.",
    )
    @functools.wraps(command)
    def wrapped(
        out: Output, *, wanted: bool, organisation: str | None, sign: Path | None, **arguments: Any
    ) -> int | None:
        return command(out, attest=AttestOptions(wanted, organisation, sign), **arguments)

    return wrapped


def print_attestation(made: Attestation | None) -> None:
    if made is not None:
        signed = "signed by" if made.signature else "by"
        echo(f"{style('attested', fg='green', bold=True)} on the ledger, {signed} {made.organisation}")


def print_attestations(document: AssetDocument) -> None:
    """Print a table that counts an asset's attestations by outcome, with a row for each class of machine."""
    from polyshare.verify.checks import outcome_of

    heading("repeated by organisations")
    classes: dict[str, list[Attestation]] = {}
    for one in document.attestations:
        classes.setdefault(" ".join(one.machine.values()), []).append(one)
    rows = []
    for machine, made in classes.items():
        counted = Counter[str](map(outcome_of, made))
        by = sorted({one.organisation for one in made})
        named = ", ".join(f"{name} (its own)" if name == document.organisation else name for name in by)
        rows.append((*(counted[outcome] for outcome in COLOURS), named, machine))
    table([*COLOURS, "BY", "MACHINE"], rows)

"""Verifies *attestations*: organisations' results of repeating a training, or of running a translation elsewhere.

The ledger has the digests of all statements about an asset, so none can be changed, invented or left out. It doesn't
record who made a statement. A signature proves that; without one, only the registry claims it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from hashlib import sha256
from typing import Final

import msgspec
import rfc8785

from polyshare.core.api import AssetDocument, Attestation, Repeated
from polyshare.core.domain.signature import parse_key, signing_key
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.earlier.attestations import outcome_of

MATCH: Final = "MATCH"
MISMATCH: Final = "MISMATCH"
DIFFERENT: Final = "DIFFERENT-ENVIRONMENT"
SAME_MODEL: Final = "SAME-MODEL"


def attestation_digest(attestation: Attestation) -> bytes:
    """The attestation's entry on the ledger."""
    return sha256(rfc8785.dumps(msgspec.to_builtins(attestation))).digest()


def attestation_statement(
    address: str, organisation: str, outcome: str, machine: Mapping[str, str], detail: str
) -> bytes:
    """What an organisation signs about the asset with this contract."""
    named = {"asset": address.lower(), "organisation": organisation, "outcome": outcome}
    return rfc8785.dumps({**named, "machine": dict(machine), "detail": detail})


def signed_by(address: str, made: Attestation) -> bytes | None:
    """The Ed25519 key that signed an attestation. Raises Invalid, or Mismatch if it signed something else."""
    if not made.signature:
        return None
    return signing_key(
        made.signature, attestation_statement(address, made.organisation, made.outcome, made.machine, made.detail)
    )


def check_attestations(
    document: AssetDocument, recorded: Iterable[bytes], signers: Mapping[str, str]
) -> Iterator[Check]:
    """Yield the check that says who repeated the training with the same result, and who with another.

    `recorded` are the digests on the ledger. Each organisation counts once, and so does each key. If the trust root
    names signers, only their attestations count.
    """
    digests = set(recorded)
    shown = [one for one in document.attestations if attestation_digest(one) in digests]
    trusted = {parse_key(line) for line in signers.values()}
    owners: dict[bytes, str] = {}
    named: dict[Repeated, set[str]] = {MATCH: set(), SAME_MODEL: set(), MISMATCH: set(), DIFFERENT: set()}
    for one in shown:
        key = signed_by(document.address, one)
        if not trusted or key in trusted:
            named[outcome_of(one)].add(owners.setdefault(key, one.organisation) if key else one.organisation)
    if not digests:
        return
    against = named[MISMATCH]
    others = named[MATCH] - against - {document.organisation}
    detail = f"by {_few(others)}, contradicted by {_few(against)}"
    if document.organisation in named[MATCH] - against:
        detail += "; also by its own organisation"
    if same_model := named[SAME_MODEL] - against - others - {document.organisation}:
        detail += f"; the same model in other bytes: by {_few(same_model)}"
    if unsigned := (others | same_model | against) - set(owners.values()):
        detail += f"; unsigned: {_few(unsigned)}"
    if hidden := len(digests) - len({attestation_digest(one) for one in shown}):
        detail += f"; {hidden} more on the ledger, which this document doesn't have"
    if against:
        outcome = Outcome.REFUTED
    elif others and not hidden:
        outcome = Outcome.PROVEN
    else:
        outcome = Outcome.OPEN
    yield Check(CheckName.REPRODUCED, outcome, detail, needed=False)


def _few(names: set[str]) -> str:
    if not names:
        return "nobody"
    listed = ", ".join(sorted(names)[:3]) + ", …" * (len(names) > 3)
    return f"{len(names)} ({listed})"

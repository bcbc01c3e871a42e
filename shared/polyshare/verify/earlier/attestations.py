"""Reads the outcome of an attestation, which is an organisation's statement that it has repeated a training."""

from __future__ import annotations

from polyshare.core.api import Attestation, Repeated


def outcome_of(made: Attestation) -> Repeated:
    """The outcome as it is stored today. Up to format 9, only the detail's first word could state SAME-MODEL."""
    is_same_model = made.outcome == "DIFFERENT-ENVIRONMENT" and made.detail.startswith("SAME-MODEL: ")
    return "SAME-MODEL" if is_same_model else made.outcome

"""Checks that a ledger proof is recent. An old proof is valid, but hides later revocations and moves of aliases."""

from __future__ import annotations

import math
import time
from dataclasses import replace

from polyshare.errors import Invalid
from polyshare.verify.checks.report import Check, CheckName, Outcome, Report

_CLOCK_TOLERANCE = 60.0  # seconds by which the ledger's clock may be ahead of ours


def with_freshness(report: Report, max_age: float | None) -> Report:
    """Add the claim `fresh`, which the verdict needs: the proof is at most `max_age` seconds old. None adds nothing."""
    if max_age is None:
        return report
    return replace(report, checks=(*report.checks, check_freshness(report.time, max_age, time.time())))


def check_freshness(vouched_at: int | None, max_age: float, now: float) -> Check:
    """Whether a proof from the Unix time `vouched_at` is recent enough. Raises Invalid unless `max_age` is positive."""
    if not 0 < max_age < math.inf:
        raise Invalid(f"max_age is a positive number of seconds, not {max_age}")
    if vouched_at is None:
        return Check(
            CheckName.FRESH, Outcome.OPEN, "there is no proof that a trusted key vouches for, so its age is unknown"
        )
    age = now - vouched_at
    if age < -_CLOCK_TOLERANCE:  # it would pass for fresh until that time
        detail = f"the proof is dated {-age:,.0f} seconds in the future: check this machine's clock and the ledger's"
        return Check(CheckName.FRESH, Outcome.OPEN, detail)
    if age > max_age:
        detail = f"the proof is {age:,.0f} seconds old, more than the {max_age:,.0f} that you accept"
        return Check(CheckName.FRESH, Outcome.OPEN, f"{detail}: it may hide a revocation or a move")
    return Check(CheckName.FRESH, Outcome.PROVEN, f"the proof is {max(age, 0):,.0f} seconds old")

"""The result of a check of `polyshare doctor`."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class Finding:
    """The result of one check. `advice` says how to fix a problem.

    `what` names the checked thing, `well` says whether the check passed, and `found` describes the result. A `warning`
    is no problem, but no success either: the cluster has a limit, or a test was skipped on purpose.
    """

    what: str
    well: bool
    found: str
    advice: str = ""
    warning: bool = False

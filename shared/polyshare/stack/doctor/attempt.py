"""Turns the failure of a cluster check into a finding, so that the other checks still run."""

from __future__ import annotations

from collections.abc import Iterator

from polyshare.core.advice.finding import Finding
from polyshare.errors import NotFound, PolyshareError

_FAILURES = (PolyshareError, OSError, ValueError, KeyError)


class ProbeFailed(PolyshareError):
    """A probe could not run, so its subject is not tested. `advice` says what to do."""

    def __init__(self, message: str, advice: str) -> None:
        super().__init__(message)
        self.advice = advice


def attempt(name: str, check: Iterator[Finding]) -> Iterator[Finding]:
    """The findings of a check, and a problem with this name if the check raises."""
    try:
        yield from check
    except ProbeFailed as error:
        yield Finding(name, False, f"not tested: {error.message}", error.advice)
    except NotFound as error:
        yield Finding(name, False, error.message, "create it, or correct the setting that names it")
    except _FAILURES as error:
        yield Finding(name, False, str(error), "fix the cause, then run this command again")

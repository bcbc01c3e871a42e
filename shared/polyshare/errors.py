"""The errors of polyshare. A message names the thing, the problem and the solution.

`slug` is the stable last part of the problem type in HTTP answers (RFC 9457) and in `--json` output. `status` is the
HTTP status of the answer.
"""

from __future__ import annotations

import json
import re
from typing import ClassVar

# Control characters, line separators, bidirectional marks and lone surrogates.
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


def printable(text: str) -> str:
    """Escape line breaks and control characters as in JSON, so that the text is safe on a terminal."""
    return _CONTROL.sub(lambda found: json.dumps(found[0])[1:-1], text)


class PolyshareError(Exception):
    """Base class of all errors of polyshare.

    A message may quote untrusted text, so its line breaks are escaped. Pass each further line as an argument.
    """

    slug: ClassVar[str] = "internal"
    status: ClassVar[int] = 500

    def __init__(self, message: str, *more_lines: str, **fields: object) -> None:
        self.message = "\n".join(map(printable, (message, *more_lines)))
        super().__init__(self.message)
        self.fields = fields  # extension members of the problem document; never a secret


class Invalid(PolyshareError):
    """The input is invalid. Retrying does not help."""

    slug, status = "invalid", 400


class Unauthenticated(PolyshareError):
    """The token is missing, expired, forged or from another issuer."""

    slug, status = "unauthenticated", 401


class Forbidden(PolyshareError):
    """The caller can see the thing, but lacks permission for this action."""

    slug, status = "forbidden", 403


class NotFound(PolyshareError):
    """The thing does not exist, or the caller can't read it. Both have the same message."""

    slug, status = "not-found", 404


class NotAllowed(PolyshareError):
    """The URL exists, but not with this HTTP method."""

    slug, status = "method-not-allowed", 405


class Conflict(PolyshareError):
    """The current state does not allow this action."""

    slug, status = "conflict", 409


class Erased(PolyshareError):
    """The files were erased. The record stays on the ledger."""

    slug, status = "erased", 410


class TooLarge(PolyshareError):
    """A body, list or file exceeds its limit."""

    slug, status = "too-large", 413


class UnsupportedMedia(PolyshareError):
    """The body has a form that the server does not read, such as a compressed one."""

    slug, status = "unsupported-media-type", 415


class Mismatch(PolyshareError):
    """Bytes do not match their digest. Also raised if a document does not match the ledger."""

    slug, status = "mismatch", 422


class Unavailable(PolyshareError):
    """The request can't be answered now. Retrying after `retry_after` seconds may help."""

    slug, status = "unavailable", 503

    def __init__(self, message: str, *more_lines: str, retry_after: int = 2, **fields: object) -> None:
        super().__init__(message, *more_lines, **fields)
        self.retry_after = retry_after  # seconds


class TooManyRequests(Unavailable):
    """The caller exceeded a rate limit. Retry after `retry_after` seconds."""

    slug, status = "too-many-requests/unavailable", 429


class Undecided(PolyshareError):
    """A verification had no result because something was missing; the message names it."""

    slug, status = "undecided", 424


class Misconfigured(PolyshareError):
    """A setting is missing or wrong. The message names it."""

    slug, status = "misconfigured", 500

"""Adds the data loader's errors to the reason of a failed job, for a user who can read the data.

The loader's messages can quote the data, so not all readers of the model may see them. The stored reason therefore only
says where to find the messages (ADVICE).
"""

from __future__ import annotations

ADVICE = ". Readers of the data find more in "
_ERROR = "error: "  # starts a line, as polyshare.toolkit.data.report writes it


def errors_in(messages: str) -> str:
    """Returns the errors among the loader's messages, in one line. Empty if there are none."""
    return "; ".join(line.removeprefix(_ERROR) for line in messages.splitlines() if line.startswith(_ERROR))


def explained(reason: str, messages: str) -> str:
    """The reason, with the errors among these messages in place of the advice to fetch them."""
    errors = errors_in(messages)
    if not errors:
        return reason
    stated = reason.partition(ADVICE)[0]
    return stated if errors in stated else f"{stated}: {errors}"  # a status has them already, from the log

"""How a failure's reason refers to the messages of the data's reader, which not all readers of the model may see."""

from __future__ import annotations

ADVICE = ". Readers of the data find more in "
_ERROR = "error: "  # starts a line, as polyshare.toolkit.data.report writes it


def errors_in(messages: str) -> str:
    """The errors among the reader's messages, in one line. Empty if there are none."""
    return "; ".join(line.removeprefix(_ERROR) for line in messages.splitlines() if line.startswith(_ERROR))


def explained(reason: str, messages: str) -> str:
    """The reason, with the errors among these messages in place of the advice to fetch them."""
    errors = errors_in(messages)
    if not errors:
        return reason
    stated = reason.partition(ADVICE)[0]
    return stated if errors in stated else f"{stated}: {errors}"  # a status has them already, from the log

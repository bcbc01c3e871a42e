"""How a failure's reason refers to the messages of the data's reader, which not all readers of the model may see."""

from __future__ import annotations

ADVICE = ". Readers of the data find more in "
_ERROR = "error: "  # starts a line, as polyshare.toolkit.data.report writes it


def explained(reason: str, messages: str) -> str:
    """The reason, with the errors among these messages in place of the advice to fetch them."""
    errors = [line.removeprefix(_ERROR) for line in messages.splitlines() if line.startswith(_ERROR)]
    return f"{reason.partition(ADVICE)[0]}: {'; '.join(errors)}" if errors else reason

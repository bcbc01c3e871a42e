"""Formats and follows the end of a job's log, which the job's status shows."""

from __future__ import annotations

END_BYTES = 512 * 1024  # if a log is too long, this much of its end is kept
_WAITING = "waiting: "
# A failure's stored reason is never erased, so it has this text instead of the program's error message.
SEE_LOG = " (its log says why)"


def omission(size: int) -> str:
    """The line that stands for the middle of a log that is too long."""
    return f"\n… {size} bytes omitted …\n"


def waiting_line(reason: str) -> str:
    """The text that replaces the log while a job waits."""
    return f"{_WAITING}{reason}\n"


def reason_to_wait(line: str) -> str:
    """The reverse of `waiting_line`."""
    return line.removeprefix(_WAITING).strip()


def is_waiting_line(tail: str) -> bool:
    """Whether a job's stored log is a `waiting_line`.

    Any program can print the same text, so check the job's stage too.
    """
    return tail.startswith(_WAITING)


def with_cause(reason: str, tail: str) -> str:
    """Returns a failed training's reason with the log's last line in place of SEE_LOG, for a reader of that log."""
    cause = tail.strip().rpartition("\n")[2]
    return reason.replace(SEE_LOG, f": {cause}", 1) if cause else reason


class LogFollower:
    """Finds the new lines in successive snapshots of a log's end."""

    def __init__(self) -> None:
        self._seen: list[str] = []

    def news(self, text: str, *, is_final: bool) -> list[str]:
        """Returns the lines that no earlier snapshot had, with their line ends. "…" marks a gap."""
        lines = text.splitlines(keepends=True)
        if lines and not is_final and not lines[-1].endswith("\n"):
            lines.pop()  # it is still being written
        new = _after(self._seen, lines)
        has_gap = len(new) == len(lines) and self._seen and lines  # the two snapshots don't overlap
        self._seen = lines or self._seen
        return ["…", *new] if has_gap else new


def _after(seen: list[str], lines: list[str]) -> list[str]:
    """Returns the `lines` that follow the `seen` lines. Either list can lack the log's beginning."""
    if not seen:
        return lines
    for start in range(len(lines) - len(seen), -1, -1):
        if lines[start : start + len(seen)] == seen:
            return lines[start + len(seen) :]
    for common in range(min(len(seen), len(lines)), 0, -1):
        if seen[-common:] == lines[:common]:
            return lines[common:]
    return lines

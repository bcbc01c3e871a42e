"""The end of a job's log, which its status shows."""

from __future__ import annotations

END_BYTES = 512 * 1024  # that are kept of the end of a log that is too long
_WAITING = "waiting: "
SEE_LOG = " (its log says why)"  # stands for the program's words in a stored reason, which is never erased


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
    """Whether the stored log of a waiting job has the reason. Any program can print the same, so check the stage."""
    return tail.startswith(_WAITING)


def with_cause(reason: str, tail: str) -> str:
    """The reason of a failed training for a reader of its log, whose last line has the cause."""
    cause = tail.strip().rpartition("\n")[2]
    return reason.replace(SEE_LOG, f": {cause}", 1) if cause else reason


class LogFollower:
    """Finds the new lines in each view of a log's end."""

    def __init__(self) -> None:
        self._seen: list[str] = []

    def news(self, text: str, *, is_final: bool) -> list[str]:
        """The lines that no earlier view had, with their line ends."""
        lines = text.splitlines(keepends=True)
        if lines and not is_final and not lines[-1].endswith("\n"):
            lines.pop()  # it is still being written
        new = _after(self._seen, lines)
        has_gap = len(new) == len(lines) and self._seen and lines  # more than one view since the last one
        self._seen = lines or self._seen
        return ["…", *new] if has_gap else new


def _after(seen: list[str], lines: list[str]) -> list[str]:
    """The lines that follow the seen ones, whose beginning may be cut off in either list."""
    if not seen:
        return lines
    for start in range(len(lines) - len(seen), -1, -1):
        if lines[start : start + len(seen)] == seen:
            return lines[start + len(seen) :]
    for common in range(min(len(seen), len(lines)), 0, -1):
        if seen[-common:] == lines[:common]:
            return lines[common:]
    return lines

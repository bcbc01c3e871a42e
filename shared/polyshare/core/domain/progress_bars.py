"""Removes the redrawing of progress bars from a program's output, much as a terminal does."""

from __future__ import annotations

import codecs
import re

_MAX_LINE = 64 * 1024  # characters; the start of a longer line is passed on, and can't be overwritten any more
_CONTROL = re.compile(r"(\r|\n|\x08+|\x1b\[[\d;?]{0,40}[A-Za-z])")
_UNFINISHED_CODE = re.compile(r"\x1b(\[[\d;?]{0,40})?\Z")
_REDRAWS = re.compile(r"[\r\x08\x1b]")
_UP = re.compile(r"\x1b\[(\d{0,4})[AF]")
_TO_LINE_START = ("\r", "\x1b[G", "\x1b[0G", "\x1b[1G")
# The end of tqdm's bar: [00:01<00:04, 5.00it/s, loss=0.3]
_TQDM_END = re.compile(r"\[[\d:]{5,9}(?:<[\d:?]{1,9})?, [^,\[\]]{1,20}/\w{1,20}(?:[^\[\]]|\[[^\[\]]*+\])*+\]")
_STEP = re.compile(r"\s*(?:Epoch \d+|\[\d+\]\s|\d+:\s)")
OBJECT_START = re.compile(r"""\{\s*["']""")


def split_bar(line: str) -> tuple[str, str]:
    """A bar of tqdm at the start of a line, and the text that was printed after it. Either can be empty."""
    end = _TQDM_END.search(line)
    if end is None or OBJECT_START.search(line, 0, end.start()):
        return "", line
    return line[: end.end()], line[end.end() :].lstrip()


def collapse(output: bytes) -> bytes:
    """A whole output with only the last state of each bar."""
    screen = Screen()
    return screen.add(output) + screen.unfinished()


class Screen:
    """Turns a stream of output into lines without ANSI codes. Other bytes pass unchanged, even if they aren't UTF-8.

    A *frame* is a text that later output overwrites. It is dropped, unless it can have the metrics of a step.
    """

    def __init__(self) -> None:
        self._decoder = codecs.getincrementaldecoder("utf-8")("surrogateescape")
        self._code = ""  # an ANSI code whose end is in the next piece of output
        self._line = ""  # the text since the cursor was at the start of a line
        self._frame = ""  # the last frame
        self._above = 0  # the lines that the cursor has moved up, as nested bars do
        self._finished: list[str] = []

    def add(self, output: bytes) -> bytes:
        """The lines that this piece of output finishes."""
        text, self._code = self._code + self._decoder.decode(output), ""
        if code := _UNFINISHED_CODE.search(text):
            text, self._code = text[: code.start()], code[0]
        if self._frame or self._above or _REDRAWS.search(text):
            self._draw(text)
        else:  # most output, and much faster
            lines, end, self._line = (self._line + text).rpartition("\n")
            self._finished.append(lines + end)
        if len(self._line) > _MAX_LINE:
            self._finished.append(self._line)
            self._line = self._frame = ""
        finished, self._finished = self._finished, []
        return _encoded("".join(finished))

    def unfinished(self) -> bytes:
        """The last line, which has no end yet."""
        shown = self._line if self._line.strip() else self._frame or self._line
        if self._line.strip() and self._must_keep_frame(self._line):
            shown = f"{self._frame}\n{shown}"
        return _encoded(shown + self._code) + self._decoder.getstate()[0]

    def _draw(self, text: str) -> None:
        for piece in filter(None, _CONTROL.split(text)):
            if piece == "\n":
                self._end_line()
            elif piece in _TO_LINE_START:
                self._end_frame()
            elif piece[0] == "\x08":
                self._line = self._line[: -len(piece)]
            elif up := _UP.fullmatch(piece):
                self._end_frame()
                self._above += int(up[1] or 1)
            elif not _CONTROL.fullmatch(piece):
                self._line += piece

    def _end_frame(self) -> None:
        if self._line.strip():
            self._replace_frame(self._line)
        self._line = ""

    def _end_line(self) -> None:
        bar, rest = split_bar(self._line)
        is_redrawn = self._above > 0
        self._above = max(0, self._above - 1)
        is_bar = not rest.strip() or ("━" in rest and not OBJECT_START.search(rest))
        if is_redrawn and is_bar:
            self._end_frame()
            return
        if bar and rest:
            self._replace_frame(bar)
            self._line = rest
        if self._line.strip():
            self._replace_frame(self._line)
        self._finished.append(f"{self._frame or self._line}\n")
        self._line = self._frame = ""

    def _replace_frame(self, text: str) -> None:
        if self._must_keep_frame(text):
            self._finished.append(f"{self._frame}\n")
        self._frame = text

    def _must_keep_frame(self, following: str) -> bool:
        """Whether the frame has a JSON object, or is the last of its step. Lightning uses one line for all epochs."""
        start = OBJECT_START.search(self._frame)
        if start and not _TQDM_END.search(self._frame, start.start()):  # else the object is part of a bar
            return True
        step, next_step = _STEP.match(self._frame), _STEP.match(following)
        return step is not None and (next_step is None or next_step[0] != step[0])


def _encoded(text: str) -> bytes:
    return text.encode(errors="surrogateescape")

"""Cuts a text into lines, or into blocks of whole lines. A text is a `Text`, or a buffer of UTF-8."""

from __future__ import annotations

import codecs
import io
import itertools
from collections.abc import Iterator
from functools import partial
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files import header
from polyshare.toolkit.data.files.charsets import UTF8, Text
from polyshare.toolkit.data.report import Unreadable

MAX_LINE = 16 * 1024**2  # characters of a line, and of a cell that spans lines
SIZE = 4 * 1024**2  # bytes of a block; in smaller ones, the calls of Arrow for each column would count
_COLUMNS, _MOST_GROWTH = 500, 8  # the columns for which SIZE suffices, and the largest factor for wider tables
_MAX_SIZE = 5 * MAX_LINE  # more bytes than the longest line can have
LF, CR = b"\n\r"


def lines(file: str, text: Any, first: int = 1) -> Iterator[str]:
    """The lines with their ends, from line `first` of their file. Raises Unreadable at one that is too long."""
    opened = text.open() if isinstance(text, Text) else io.TextIOWrapper(pa.BufferReader(text), "utf-8", newline="")
    with opened as reader:
        for number, line in enumerate(iter(partial(reader.readline, MAX_LINE + 1), ""), first):
            if len(line) > MAX_LINE:
                raise Unreadable(f"{file}, line {number} is longer than {MAX_LINE >> 20} MiB, which is the limit")
            yield line


def widened(size: int, width: int) -> int:
    """The size of a block for a table of this width. Each column of each block has a fixed cost."""
    return size * min(max(1, width // _COLUMNS), _MOST_GROWTH)


def blocks(file: str, text: Any, first: int, size: int) -> Iterator[bytes]:
    """The lines from `first` on in UTF-8. A block has about `size` bytes, and enough rows to show their spelling."""
    above = "".join(itertools.islice(lines(file, text), first - 1))
    held: list[bytes] = []
    breaks = length = 0
    for chunk in _chunks(text, above, size):
        data = np.frombuffer(chunk, np.uint8)
        breaks += int(np.count_nonzero(data == LF) or np.count_nonzero(data == CR))
        length += len(chunk)
        end = max(chunk.rfind(LF), chunk.rfind(CR, 0, -1)) + 1  # a CR at the end can be half of a line break
        if not end and length > 2 * _MAX_SIZE:
            end = len(chunk)  # `lines` will refuse it
        if end and (breaks > header.ROWS or length > _MAX_SIZE):
            yield b"".join([*held, memoryview(chunk)[:end]])
            chunk = chunk[end:]
            held, breaks, length = [], 0, len(chunk)
        held.append(chunk)
    if length:
        yield b"".join(held)


def _chunks(text: Any, above: str, size: int) -> Iterator[bytes]:
    """The text after its beginning `above`, in UTF-8."""
    if not isinstance(text, Text):
        yield from iter(partial(pa.BufferReader(text[len(above.encode()) :]).read, size), b"")
    elif text.charset == UTF8:
        with text.source.unpacked() as file:
            mark = len(codecs.BOM_UTF8) if file.read(3) == codecs.BOM_UTF8 else 0
            file.seek(mark + len(above.encode()))
            yield from iter(partial(file.read, size), b"")
    else:
        with text.open() as reader:
            reader.read(len(above))
            yield from map(str.encode, iter(partial(reader.read, size), ""))

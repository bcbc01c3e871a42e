"""Text in any usual character set, as UTF-8."""

from __future__ import annotations

import codecs
import io
import itertools
import re
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data.files.sources import BEGINNING, Bytes, Source
from polyshare.toolkit.data.report import ReadingReport, Unreadable

UTF8 = "utf-8-sig"  # with a byte order mark, or without
_MARKS = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
_START = 4096  # the bytes that show whether a file is UTF-16, or not text
_UTF16_ZEROS = 0.25  # UTF-16 has more than this share of zero bytes,
_UTF16_SKEW = 10  # and over this many times as many in one half of its characters as in the other
_BYTES_PER_CONTROL = 50  # a text has at most one control character in this many bytes
_SAMPLED_WORDS = 5000  # words outside ASCII that show the character set
_SAMPLED_CHUNKS = 4  # of a long file, in which these words are searched
_INTACT_PER_DAMAGED = 5  # damaged UTF-8 has more intact letters outside ASCII than this for each damaged one
_OTHER_SCRIPT = 0.6  # a text is not Latin if a larger share of the sample is in whole words outside ASCII
_LATIN = ("cp1252", "cp1250", "mac_roman", "cp850")
_OTHERS = [
    "cp1251",
    "koi8_r",
    "cp866",
    "cp1253",
    "cp1255",
    "cp1256",
    "cp874",
    "cp932",
    "euc_jp",
    "gb18030",
    "cp950",
    "cp949",
]
# What a wrong Latin character set makes of a word: a sign beside a letter, or a capital after a small letter.
_ODD = re.compile(r"(?<=[a-z])[À-ÞŠŽŒŸŚŹŤ]|[‚ƒ†‡ˆ‰‹›˜¤¦¨¬¯¸¹¶∞≈∆]|(?<=[a-z])[„”…•³¿±£¥§](?=[a-z])|[£¥³](?=[a-zó])")


def utf8(file: str, data: Bytes, stated: str | None, report: ReadingReport, *, partial: bool) -> Any:
    """An Arrow buffer with the text, without a byte order mark. A `partial` text can end inside a character."""
    start = bytes(data[:_START])
    charset = _wide_charset(start)
    if charset is None:
        _check_text(file, start)
        end = max(data.rfind(b"\n"), data.rfind(b"\r")) + 1 if partial else len(data)
        begin = len(codecs.BOM_UTF8) if start.startswith(codecs.BOM_UTF8) else 0
        buffer = pa.py_buffer(data)[begin:end]
        if _is_utf8(buffer):
            return buffer
        charset = stated or _guessed(file, data, report)
    try:
        return pa.py_buffer(codecs.getincrementaldecoder(charset)().decode(bytes(data), not partial).encode())
    except UnicodeDecodeError as error:
        raise _undecodable(file, bytes(data[: error.start]).count(b"\n") + 1, charset) from error


@dataclass(frozen=True)
class Text:
    """A text file that is read piece by piece, as often as needed."""

    source: Source
    charset: str

    @classmethod
    def of(cls, source: Source, stated: str | None, report: ReadingReport) -> Text:
        """Finds the character set as `utf8` does, and checks the whole file. Raises Unreadable."""
        start = next(source.chunks(), b"")[:_START]
        charset = _wide_charset(start)
        if charset is None:
            _check_text(source.name, start)
            if _first_bad_line(source, "utf-8") is None:
                return cls(source, UTF8)
            foreign = (chunk for chunk in source.chunks() if not chunk.isascii())
            charset = stated or _guessed(source.name, b"".join(itertools.islice(foreign, _SAMPLED_CHUNKS)), report)
        if line := _first_bad_line(source, charset):
            raise _undecodable(source.name, line, charset)
        return cls(source, charset)

    @contextmanager
    def open(self) -> Iterator[io.TextIOWrapper]:
        with self.source.unpacked() as file:
            yield io.TextIOWrapper(file, self.charset, newline="")

    def beginning(self) -> bytes:
        """The first characters in UTF-8."""
        with self.open() as file:
            return file.read(BEGINNING).encode()


def _check_text(file: str, start: bytes) -> None:
    if len(re.findall(rb"[\x02-\x08\x0e-\x19]", start)) > len(start) / _BYTES_PER_CONTROL:
        raise Unreadable(f"{file} is not text: save it as CSV, xlsx or Parquet")


def _guessed(file: str, data: Bytes, report: ReadingReport) -> str:
    charset = _guess(data)
    report.notice(f"{file} is not UTF-8, and is read as {charset} (--param charset=NAME)")
    return charset


def _first_bad_line(source: Source, charset: str) -> int | None:
    decoder = codecs.getincrementaldecoder(charset)()
    for number, chunk in enumerate(itertools.chain(source.chunks(), [b""])):
        try:
            decoder.decode(chunk, final=not chunk)
        except UnicodeDecodeError as error:
            above = itertools.chain(itertools.islice(source.chunks(), number), [error.object[: error.start]])
            return 1 + sum(chunk.count(b"\n") for chunk in above)
    return None


def _undecodable(file: str, line: int, charset: str) -> Unreadable:
    return Unreadable(f"{file}, line {line} is not {charset}: save the file as UTF-8, or use --param charset=NAME")


def _wide_charset(start: bytes) -> str | None:
    """UTF-16 or UTF-32, if a byte order mark or the positions of the zero bytes show it."""
    for mark, name in _MARKS.items():
        if start.startswith(mark):
            return name
    if start.count(0) <= _UTF16_ZEROS * len(start):
        return None
    even, odd = start[::2].count(0), start[1::2].count(0)
    if odd > _UTF16_SKEW * even:
        return "utf-16-le"
    if even > _UTF16_SKEW * odd:
        return "utf-16-be"
    return None


def _is_utf8(buffer: Any) -> bool:
    offsets = pa.py_buffer(np.array([0, len(buffer)], np.int64))
    try:
        pa.Array.from_buffers(pa.large_string(), 1, [None, offsets, buffer]).validate(full=True)
    except pa.ArrowInvalid:
        return False
    return True


def _guess(data: Bytes) -> str:
    found = itertools.islice(re.finditer(rb"[\x80-\xff][ @-\xff]*", data), _SAMPLED_WORDS)
    pieces = [bytes(data[max(0, one.start() - 1) : one.end()]) for one in found]
    sample = b" ".join(piece if piece[:1].isalpha() or piece[0] > 127 else piece[1:] for piece in pieces)
    decoded = sample.decode(errors="replace")
    if sum(letter > "\x7f" for letter in decoded) > _INTACT_PER_DAMAGED * decoded.count("\ufffd"):
        return "utf-8"  # with a few damaged lines
    in_runs = sum(
        map(len, re.findall(rb"(?:[\x80-\xff][@-\xff]){2,}(?![a-z])|(?<![A-z])[\x80-\xff]{2}(?![A-z])", sample))
    )
    if in_runs > len(sample.replace(b" ", b"")) * _OTHER_SCRIPT:
        from charset_normalizer import from_bytes  # late: it is slow to import, and few files need it

        if best := from_bytes(sample, cp_isolation=_OTHERS).best():
            return best.encoding
    odd = {}  # the library often takes a few accents in a table for another script
    for charset in _LATIN:
        with suppress(UnicodeDecodeError):
            odd[charset] = len(_ODD.findall(sample.decode(charset)))
    return min(odd, key=odd.__getitem__)

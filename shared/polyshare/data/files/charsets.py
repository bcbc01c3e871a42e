"""Text in any usual character set, as UTF-8."""

from __future__ import annotations

import codecs
import itertools
import re
from contextlib import suppress
from typing import Any

import numpy as np
import pyarrow as pa

from polyshare.data.files.sources import Bytes
from polyshare.data.report import Report, Unreadable

_MARKS = {
    codecs.BOM_UTF32_LE: "utf-32",
    codecs.BOM_UTF32_BE: "utf-32",
    codecs.BOM_UTF16_LE: "utf-16",
    codecs.BOM_UTF16_BE: "utf-16",
}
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


def utf8(file: str, data: Bytes, stated: str | None, report: Report, *, partial: bool) -> Any:
    """An Arrow buffer with the text, without a byte order mark. A `partial` text can end inside a character."""
    start = bytes(data[:4096])
    charset = next((name for mark, name in _MARKS.items() if start.startswith(mark)), None)
    if charset is None and start.count(0) > len(start) / 4:
        even, odd = start[::2].count(0), start[1::2].count(0)
        charset = "utf-16-le" if odd > 10 * even else "utf-16-be" if even > 10 * odd else None
    if charset is None:
        if len(re.findall(rb"[\x02-\x08\x0e-\x19]", start)) > len(start) / 50:
            raise Unreadable(f"{file} is not text: save it as CSV, xlsx or Parquet")
        end = max(data.rfind(b"\n"), data.rfind(b"\r")) + 1 if partial else len(data)
        buffer = pa.py_buffer(data)[3 * start.startswith(codecs.BOM_UTF8) : end]
        if _is_utf8(buffer):
            return buffer
        charset = stated or _guess(data)
        if not stated:
            report.notice(f"{file} is not UTF-8, and is read as {charset} (--param charset=NAME)")
    try:
        return pa.py_buffer(codecs.getincrementaldecoder(charset)().decode(bytes(data), not partial).encode())
    except UnicodeDecodeError as error:
        line = bytes(data[: error.start]).count(b"\n") + 1
        raise Unreadable(
            f"{file}, line {line} is not {charset}: save the file as UTF-8, or use --param charset=NAME"
        ) from error


def _is_utf8(buffer: Any) -> bool:
    offsets = pa.py_buffer(np.array([0, len(buffer)], np.int64))
    try:
        pa.Array.from_buffers(pa.large_string(), 1, [None, offsets, buffer]).validate(full=True)
    except pa.ArrowInvalid:
        return False
    return True


def _guess(data: Bytes) -> str:
    found = itertools.islice(re.finditer(rb"[\x80-\xff][ @-\xff]*", data), 5000)
    pieces = [bytes(data[max(0, one.start() - 1) : one.end()]) for one in found]
    sample = b" ".join(piece if piece[:1].isalpha() or piece[0] > 127 else piece[1:] for piece in pieces)
    decoded = sample.decode(errors="replace")
    if sum(letter > "\x7f" for letter in decoded) > 5 * decoded.count("\ufffd"):
        return "utf-8"  # with a few damaged lines
    in_runs = sum(
        map(len, re.findall(rb"(?:[\x80-\xff][@-\xff]){2,}(?![a-z])|(?<![A-z])[\x80-\xff]{2}(?![A-z])", sample))
    )
    if in_runs > len(sample.replace(b" ", b"")) * 0.6:  # whole words are outside ASCII
        from charset_normalizer import from_bytes

        if best := from_bytes(sample, cp_isolation=_OTHERS).best():
            return best.encoding
    odd = {}  # the library often takes a few accents in a table for another script
    for charset in _LATIN:
        with suppress(UnicodeDecodeError):
            odd[charset] = len(_ODD.findall(sample.decode(charset)))
    return min(odd, key=odd.__getitem__)

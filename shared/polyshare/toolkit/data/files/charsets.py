"""Turns bytes into text: Unicode with a byte order mark, or else the stated character set, or else UTF-8.

Nothing is guessed, because every detector garbles some small tables without an error.
"""

from __future__ import annotations

import codecs
import io
import itertools
import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

import pyarrow as pa
import webencodings

from polyshare.toolkit.data.charset_names import encoding_of
from polyshare.toolkit.data.files.sources import BEGINNING, Bytes, Source
from polyshare.toolkit.data.report import Unreadable

UTF8 = "utf-8"
_MARK = "\N{BYTE ORDER MARK}"
_START = 4096  # the characters that show whether a file is text
_MOST_CONTROLS, _MOST_ZEROS = 0.02, 0.25  # their shares of these characters
_ADVICE = (
    "save it as UTF-8, or state its character set. For the CSV files of Excel, use --param charset=cp1252 in western "
    "Europe and the Americas, or charset=cp1250 in central Europe"
)


class OtherCharset(Unreadable):
    """The bytes are no text in the character set that they were read with."""


def decode_text(name: str, data: bytes, stated: str | None) -> str:
    """A short text. Raises Unreadable."""
    try:
        text: str = webencodings.decode(data, encoding_of(stated), "strict")[0]
    except UnicodeError as error:
        raise _undecodable(name, [], error, stated) from error
    return text


def utf8(file: str, data: Bytes, stated: str | None, *, partial: bool = False) -> Any:
    """An Arrow buffer with a file's text, without a byte order mark. Raises Unreadable.

    The buffer shares the memory of a file in UTF-8. A `partial` text ends with its last whole line.
    """
    buffer = pa.py_buffer(data)
    starts = range(0, len(data), BEGINNING)
    charset = _checked(file, lambda: (bytes(data[at : at + BEGINNING]) for at in starts), stated, partial=partial)
    if charset != UTF8:
        data = codecs.getincrementaldecoder(charset)().decode(bytes(data), not partial).encode()
        buffer = pa.py_buffer(data)
    begin = len(codecs.BOM_UTF8) if data[:3] == codecs.BOM_UTF8 else 0
    end = max(data.rfind(b"\n"), data.rfind(b"\r")) + 1 if partial else len(data)
    return buffer[begin:end]


@dataclass(frozen=True)
class Text:
    """A text file that is read piece by piece, as often as needed."""

    source: Source
    charset: str

    @classmethod
    def of(cls, source: Source, stated: str | None) -> Text:
        """Checks the whole file. Raises Unreadable."""
        return cls(source, _checked(source.name, source.chunks, stated, partial=False))

    @contextmanager
    def open(self) -> Iterator[io.TextIOWrapper]:
        """The text after its byte order mark."""
        with self.source.unpacked() as file:
            reader = io.TextIOWrapper(file, self.charset, newline="")
            if reader.read(1) != _MARK:
                reader.seek(0)
            yield reader

    def beginning(self) -> bytes:
        """The first characters in UTF-8."""
        with self.open() as file:
            return file.read(BEGINNING).encode()


def _checked(file: str, chunks: Callable[[], Iterable[bytes]], stated: str | None, *, partial: bool) -> str:
    """Decode a whole file, and return the name of its character set."""
    _check_is_text(file, next(iter(chunks()), b""), stated)
    decoder = webencodings.IncrementalDecoder(encoding_of(stated), "strict")
    for number, chunk in enumerate(itertools.chain(chunks(), [b""])):
        try:
            decoder.decode(chunk, final=not chunk and not partial)
        except UnicodeError as error:
            raise _undecodable(file, itertools.islice(chunks(), number), error, stated) from error
    return str((decoder.encoding or encoding_of(stated)).codec_info.name)


def _check_is_text(file: str, data: bytes, stated: str | None) -> None:
    """Raises Unreadable for binary data, and for UTF-16 without a byte order mark. Both can decode without an error."""
    start = webencodings.decode(data[:_START], encoding_of(stated), "replace")[0]
    if len(re.findall(r"[\x02-\x08\x0e-\x19]", start)) > _MOST_CONTROLS * len(start):
        raise Unreadable(f"{file} is not text: save it as CSV, xlsx or Parquet")
    if len(re.findall(r"\0[^\0]", start)) > _MOST_ZEROS * len(start):
        raise OtherCharset(
            f"{file}, line 1 has zeros between its letters: save it as UTF-8. If it is UTF-16 without a byte order "
            "mark, use --param charset=utf-16le"
        )


def _undecodable(file: str, above: Iterable[bytes], error: UnicodeError, stated: str | None) -> OtherCharset:
    """The error that names the line which can't be decoded. `above` are the chunks before the faulty one."""
    before = error.object[: error.start] if isinstance(error, UnicodeDecodeError) else b""
    feeds = returns = 0
    for chunk in itertools.chain(above, [before]):
        feeds += chunk.count(b"\n")
        returns += chunk.count(b"\r")
    return OtherCharset(f"{file}, line {1 + (feeds or returns)} is not {stated or 'UTF-8'}: {_ADVICE}")

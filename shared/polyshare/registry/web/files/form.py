"""Reads the parts of a multipart/form-data body (RFC 7578) while it arrives."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from email.parser import HeaderParser
from email.utils import collapse_rfc2231_value
from itertools import groupby

from python_multipart.multipart import MultipartParser, MultipartState, parse_options_header

from polyshare.errors import Invalid, TooLarge
from polyshare.registry.web.files.streams import SIGNED_UPLOADS

MOST_PARTS = 1000


@dataclass(frozen=True, slots=True)
class FormPart:
    """A field or a file. Its content can be read until the next part is requested."""

    name: str
    filename: str | None
    content: Iterator[bytes]


def is_form(headers: Mapping[str, str]) -> bool:
    return headers.get("content-type", "").lower().startswith("multipart/form-data")


def form_parts(headers: Mapping[str, str], body: Iterator[bytes]) -> Iterator[FormPart]:
    """Yield the parts of a form. Raises Invalid or TooLarge.

    Read all parts: only then is it certain that the body is complete.
    """
    if not is_form(headers):
        raise Invalid("the body must be a form: send multipart/form-data, as curl -F does")
    for (number, head), pieces in groupby(_parse(headers["content-type"], body), key=lambda piece: piece[:2]):
        if number > MOST_PARTS:
            raise TooLarge(f"a form has at most {MOST_PARTS} fields and files: {SIGNED_UPLOADS}")
        part = HeaderParser().parsestr(head.decode(errors="replace"))
        if part.get("content-transfer-encoding", "binary").lower() not in ("binary", "8bit", "7bit"):
            raise Invalid("a part of the form has a Content-Transfer-Encoding: send its bytes unchanged")
        named = {
            name: value if isinstance(value, str) else collapse_rfc2231_value(value)  # .NET's filename* comes last
            for name, value in part.get_params([], "content-disposition")
        }
        yield FormPart(named.get("name", ""), named.get("filename"), (data for _, _, data in pieces))


def _parse(content_type: str, body: Iterator[bytes]) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield the content in pieces, each as (number of its part, the part's headers, bytes). Each part has a piece."""
    boundary = parse_options_header(content_type)[1].get(b"boundary")
    if not boundary:
        raise Invalid("the content-type of the form has no boundary: let your client set this header")
    name, value, lines = bytearray(), bytearray(), bytearray()
    number, head, found = 0, b"", list[tuple[int, bytes, bytes]]()

    def end_header() -> None:
        lines.extend(name + b": " + value + b"\r\n")
        name.clear()
        value.clear()

    def begin_content() -> None:
        nonlocal number, head
        number, head = number + 1, bytes(lines)
        lines.clear()
        found.append((number, head, b""))

    try:
        parser = MultipartParser(
            boundary,
            {
                "on_header_field": lambda data, start, end: name.extend(data[start:end]),
                "on_header_value": lambda data, start, end: value.extend(data[start:end]),
                "on_header_end": end_header,
                "on_headers_finished": begin_content,
                "on_part_data": lambda data, start, end: found.append((number, head, data[start:end])),
            },
        )
        for piece in body:
            parser.write(piece)
            yield from found
            found.clear()
    except ValueError as error:
        raise Invalid(f"the form can't be read: {error}") from error
    if parser.state != MultipartState.END:
        raise Invalid("the form ends before its last boundary: send it again, whole")

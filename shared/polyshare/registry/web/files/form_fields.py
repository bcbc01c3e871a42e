"""The text fields of a form, as the fields of a route's JSON body."""

from __future__ import annotations

from types import NoneType
from typing import Any, get_args, get_origin, get_type_hints

import msgspec

from polyshare.core import api
from polyshare.core.domain.documents import utf8
from polyshare.core.domain.values import read_metadata, read_pairs, read_parameter
from polyshare.errors import Invalid, TooLarge
from polyshare.registry.web.files.form import FormPart
from polyshare.registry.web.files.form_files import FILE_FIELDS

_LARGEST_TEXT = 1024 * 1024  # bytes of all fields


class FormFields:
    """The text fields of a form. Lists are repeated fields; objects are JSON, or repeated KEY=VALUE."""

    def __init__(self, body: type[api.Request]) -> None:
        self._body = body
        self._room = _LARGEST_TEXT
        types = get_type_hints(body)
        self._types = {name: _without_none(kind) for name, kind in types.items() if name not in ("files", "source")}
        self.texts: dict[str, list[str]] = {}

    def add(self, part: FormPart) -> None:
        if part.name not in self._types:
            supported = ", ".join(dict.fromkeys([*FILE_FIELDS[self._body], *self._types]))
            raise Invalid(f"unknown field {part.name[:100]!r} in the form; supported: {supported}")
        if part.name in self.texts and get_origin(self._types[part.name]) not in (dict, list):
            raise Invalid(f"the field {part.name} is repeated")
        data = bytearray()
        for piece in part.content:
            data += piece
            if len(data) > self._room:
                raise TooLarge(f"the field {part.name} is too long: send files in the field file")
        self._room -= len(data)
        try:
            self.texts.setdefault(part.name, []).append(utf8(bytes(data)).decode())
        except ValueError as error:
            raise Invalid(f"the field {part.name} is not UTF-8 text") from error

    def body(self, **more: object) -> Any:
        """The request with these further fields. Raises Invalid."""
        values = {name: self._value(name, texts) for name, texts in self.texts.items()}
        try:
            return api.decode(msgspec.json.encode({**values, **more}), self._body)
        except UnicodeError as error:
            raise Invalid("a field of the form is not valid Unicode") from error

    def _value(self, name: str, texts: list[str]) -> object:
        kind = self._types[name]
        if get_origin(kind) is list:
            return texts
        if get_origin(kind) is not dict:
            return read_parameter(texts[0]) if {int, float, bool} & {kind, *get_args(kind)} else texts[0]
        if texts == ["null"]:
            return None
        try:
            if not any(text.lstrip().startswith("{") for text in texts):
                return read_pairs(texts, read_parameter if name == "parameters" else read_metadata)
            if len(texts) > 1:
                raise Invalid("send either one JSON object, or KEY=VALUE for each key")
            return api.decode(texts[0].encode(), dict[str, Any])
        except Invalid as error:
            raise Invalid(f"the field {name}: {error.message}") from error


def _without_none(kind: Any) -> Any:
    """`list[str]` for `list[str] | None`."""
    members = get_args(kind)
    return members[0] if members[1:] == (NoneType,) else kind

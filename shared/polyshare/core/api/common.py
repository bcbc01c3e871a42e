"""Types and base classes that all bodies use, and their decoding."""

from __future__ import annotations

import json
from typing import Annotated, Any, ClassVar, Literal

import msgspec
from msgspec import Meta, Struct, inspect

from polyshare.core.domain import decoding
from polyshare.core.domain.documents import json_problem, utf8
from polyshare.core.domain.notebook_tables import table
from polyshare.errors import Invalid, TooLarge

_END = r"$(?!\n)"  # in Python, $ also matches before a final newline
Hex32 = Annotated[str, Meta(pattern="^[0-9a-f]{64}" + _END)]
Ref = Annotated[
    str, Meta(min_length=1, max_length=200, description="a UUID, org/name, org/name@version or org/name@alias")
]
NAME = "^[a-z0-9]([a-z0-9._-]{0,62}[a-z0-9])?" + _END
CHANNEL = "^[a-z][a-z0-9_-]{0,15}" + _END
# Clients use answers in paths, commands and dates, so they validate them.
Name = Annotated[str, Meta(pattern=NAME)]
Id = Annotated[str, Meta(pattern="^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}" + _END)]
Address = Annotated[str, Meta(pattern="^(0x[0-9a-fA-F]{40})?" + _END, description="empty until the asset has one")]
Time = Annotated[float, Meta(ge=0, le=1e11)]
Version = Annotated[int, Meta(ge=1, le=10**9)]
Size = Annotated[int, Meta(ge=0, le=2**53 - 1)]
# Patterns for OpenAPI only. The operations validate these values, with better messages.
Organisation = Annotated[str, Meta(extra_json_schema={"pattern": NAME})]
Fields = Annotated[
    dict[str, Any],
    Meta(
        extra_json_schema={
            "additionalProperties": {"type": ["string", "number", "boolean", "null"]},
            "propertyNames": {"minLength": 1, "maxLength": 128},
            "maxProperties": 200,
        }
    ),
]
Digest = Annotated[str, Meta(max_length=80, extra_json_schema={"pattern": "^sha256:[0-9a-f]{64}$"})]

# Why a plain name skips a model of a retraining rule.
Skipped = Literal["not judged yet", "not good enough", "needs approval", "superseded", "failed", "rolled back"]


class Request(Struct, forbid_unknown_fields=True, kw_only=True):
    """Unknown fields are an error, so that typing mistakes are noticed."""


class Shown(Struct):
    """An answer that notebooks show as a table, with the fields that `_shown` names."""

    _shown: ClassVar[str]

    def to_row(self) -> dict[str, Any]:
        return {name: msgspec.to_builtins(getattr(self, name)) for name in self._shown.split()}

    def _repr_html_(self) -> str:
        return table(self.to_row())


class SignedUrl(Struct):
    """A signed URL. The request must have exactly these headers."""

    url: str
    headers: dict[str, str] = {}


# No control characters: one organisation's text is shown on the terminals of others.
Text = Annotated[str, Meta(max_length=1000, pattern=r"^[^\x00-\x1f\x7f-\x9f]*$(?!\n)")]


class Problem(Struct, kw_only=True):
    """RFC 9457."""

    type: str
    title: str
    status: int
    detail: str


MOST_VALUES = 1_000_000  # in a body; a manifest of 100,000 files has 500,000


def decode(body: bytes, kind: type[Any]) -> Any:
    """Decode a JSON body as `kind`. Raises errors.Invalid, which names the field, or errors.TooLarge.

    Duplicate fields are an error, because JSON parsers treat them differently. So are NUL characters, which PostgreSQL
    can't store. Empty lists need 30 times their size in memory, so the number of values is limited.

    An optional field that is null counts as left out.
    """
    if sum(map(body.count, (b",", b"[", b"{"))) > MOST_VALUES:
        raise TooLarge(f"the body has more than {MOST_VALUES} values")
    try:
        body = utf8(body)
        value = _typed(body or b"{}", kind)
        json.loads(body or b"{}", object_pairs_hook=_unique, parse_int=len, parse_float=len)
        if b"\\u0000" in body and _has_nul(msgspec.to_builtins(value)):
            raise ValueError("it contains a NUL character (\\u0000)")
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        name = getattr(kind, "__name__", "request")
        raise Invalid(f"the body is not a valid {name}: {json_problem(error, body)}") from error
    return value


def _typed(body: bytes, kind: type[Any]) -> Any:
    """Decodes the body as `kind`, and treats optional fields that are null as absent.

    Only a body that doesn't fit its type is searched for nulls, so other bodies are parsed once.
    """
    try:
        return decoding.decode(body, kind)
    except msgspec.ValidationError:
        if b"null" not in body:
            raise
    document = decoding.decode(body, object)
    schema = inspect.type_info(kind)
    if isinstance(document, dict) and isinstance(schema, inspect.DictType):  # a form, whose fields are all optional
        document = {name: value for name, value in document.items() if value is not None}
    _remove_null_fields(document, schema)
    return decoding.decode(msgspec.json.encode(document), kind)


def _remove_null_fields(value: object, schema: inspect.Type) -> None:
    match value, schema:
        case _, inspect.Metadata(type=inner):
            _remove_null_fields(value, inner)
        case _, inspect.UnionType(types=members):
            for member in members:
                _remove_null_fields(value, member)
        case list(items), inspect.ListType(item_type=inner):
            for item in items:
                _remove_null_fields(item, inner)
        case dict(sent), inspect.StructType(fields=fields):
            for field in fields:
                if sent.get(field.encode_name) is not None:
                    _remove_null_fields(sent[field.encode_name], field.type)
                elif not field.required:
                    sent.pop(field.encode_name, None)


def _unique(pairs: list[tuple[str, object]]) -> None:
    names = [name for name, _ in pairs]
    if len(set(names)) != len(names):
        twice = next(name for name in names if names.count(name) > 1)
        raise ValueError(f"duplicate field {twice[:100]!r}")


def _has_nul(value: object) -> bool:
    match value:
        case str():
            return "\0" in value
        case dict():
            return any(_has_nul(name) or _has_nul(inner) for name, inner in value.items())
        case list():
            return any(_has_nul(inner) for inner in value)
    return False

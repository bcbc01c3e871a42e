"""A registration as a form: the fields of its JSON body as text, and the files themselves."""

from __future__ import annotations

import unicodedata
from collections.abc import Mapping
from contextlib import ExitStack
from typing import Any, Protocol, TypeVar, get_args, get_origin, get_type_hints

import msgspec

from polyshare import api
from polyshare.context import Ports
from polyshare.domain.assets import Caller, Kind, check_name
from polyshare.domain.documents import utf8
from polyshare.domain.manifest import check_path
from polyshare.domain.values import read_metadata, read_pairs, read_parameter
from polyshare.errors import Invalid, TooLarge
from polyshare.operations.access import organisation_of
from polyshare.operations.registration.staging import Staging
from polyshare.web.files.form import FormPart, form_parts
from polyshare.web.files.uploads import registration
from polyshare.web.route import Answer, Call

_Body = TypeVar("_Body", bound=api.Registration)
_Body_contra = TypeVar("_Body_contra", bound=api.Registration, contravariant=True)
_FORMS: dict[Kind, tuple[type[api.Registration], str]] = {  # the body, and its list of files
    Kind.DATASET: (api.RegisterDataset, "files"),
    Kind.IMPORTED_MODEL: (api.RegisterImportedModel, "files"),
    Kind.MODEL: (api.RegisterModel, "source"),
}
_LARGEST_TEXT = 1024 * 1024  # bytes of all fields


class RegisterForm(Protocol[_Body_contra]):
    """An operation that registers an asset. `stored` has the files that were sent under the `reserved` id."""

    def __call__(
        self,
        ports: Ports,
        caller: Caller,
        body: _Body_contra,
        key: str | None,
        *,
        reserved: str | None = None,
        stored: Mapping[str, str] = {},
    ) -> api.Registered | api.Uploading: ...


def register_request(call: Call[_Body | None], kind: Kind, register: RegisterForm[_Body]) -> Answer:
    """Register an asset from a JSON body or a form."""
    if call.body is not None:
        return registration(register(call.ports, call.caller, call.body, call.idempotency_key))
    assert call.stream is not None
    fields, files, staging = _Fields(*_FORMS[kind]), list[api.File](), None
    with ExitStack() as stack:
        for part in form_parts(call.headers, call.stream):
            if part.name not in ("file", fields.files):
                fields.add(part)
                continue
            path = _path_of(part)
            if staging is None:
                organisation = _organisation(call, fields)
                staging = Staging(call.ports, call.caller, kind, organisation, announced=call.length)
                stack.enter_context(staging)
            if path in staging.stored:
                raise Invalid(f"two files are named {path!r}: add their folders, as in file=@a/x.csv;filename=a/x.csv")
            files.append(staging.add(path, part.content))
        if not files and kind != Kind.MODEL:
            raise Invalid("the form has no file: add one, as with curl -F file=@data.csv")
        reserved, stored = (staging.id, staging.stored) if staging else (None, {})
        body = fields.body(files)
        answer = register(call.ports, call.caller, body, call.idempotency_key, reserved=reserved, stored=stored)
        return registration(answer)


class _Fields:
    """The text fields of a form. Lists are repeated fields; objects are JSON, or repeated KEY=VALUE."""

    def __init__(self, body: type[api.Registration], files: str) -> None:
        self._body, self.files, self._room = body, files, _LARGEST_TEXT
        self._types = {name: kind for name, kind in get_type_hints(body).items() if name != files}
        self.texts: dict[str, list[str]] = {}

    def add(self, part: FormPart) -> None:
        if part.name not in self._types:
            raise Invalid(f"unknown field {part.name[:100]!r} in the form; supported: file, {', '.join(self._types)}")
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

    def body(self, files: list[api.File]) -> Any:
        values = {name: self._value(name, texts) for name, texts in self.texts.items()}
        try:
            return api.decode(msgspec.json.encode({**values, self.files: files}), self._body)
        except UnicodeError as error:
            raise Invalid("a field of the form is not valid Unicode") from error

    def _value(self, name: str, texts: list[str]) -> object:
        kind = self._types[name]
        if get_origin(kind) is list:
            return texts
        if get_origin(kind) is not dict:
            return read_parameter(texts[0]) if {int, bool} & {kind, *get_args(kind)} else texts[0]
        try:
            if not any(text.lstrip().startswith("{") for text in texts):
                return read_pairs(texts, read_parameter if name == "parameters" else read_metadata)
            if len(texts) > 1:
                raise Invalid("send either one JSON object, or KEY=VALUE for each key")
            return api.decode(texts[0].encode(), dict[str, Any])
        except Invalid as error:
            raise Invalid(f"the field {name}: {error.message}") from error


def _organisation(call: Call, fields: _Fields) -> str:
    """The organisation that stores the files. Also refuses a wrong name, before the files are sent."""
    for name in fields.texts.get("name", ()):
        check_name(name.rpartition("/")[2])
    if "organisation" in fields.texts:
        return organisation_of(call.caller, fields.texts["organisation"][0])
    try:
        return organisation_of(call.caller, None)
    except Invalid as error:
        raise Invalid(f"{error.message} (in a form, that field comes before the files)") from error


def _path_of(part: FormPart) -> str:
    if part.filename is None:
        raise Invalid(f"the field {part.name} has text instead of a file: with curl, write {part.name}=@PATH")
    if part.filename in ("", "-"):
        raise Invalid("a file has no name: with curl, write 'file=@-;filename=data.csv'")
    if "\ufffd" in part.filename:
        raise Invalid(f"the file name {part.filename[:200]!r} is not UTF-8")
    if "%2F" in part.filename and "/" not in part.filename:
        raise Invalid(f"the file name {part.filename[:200]!r} is URL-encoded: with aiohttp, set quote_fields=False")
    return check_path(unicodedata.normalize("NFC", part.filename).removeprefix("./"))

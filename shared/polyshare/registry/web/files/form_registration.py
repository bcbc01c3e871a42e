"""A registration as a form: the fields of its JSON body as text, and the files themselves."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import ExitStack
from functools import partial
from typing import Protocol, TypeVar

from polyshare.core import api
from polyshare.core.domain.assets import Caller, Kind, check_name
from polyshare.errors import Invalid
from polyshare.registry.context import Ports
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.registration import attachments
from polyshare.registry.web.files.form import form_parts
from polyshare.registry.web.files.form_fields import FormFields
from polyshare.registry.web.files.form_files import FILE_FIELDS, FormFiles
from polyshare.registry.web.files.uploads import registration
from polyshare.registry.web.route import Answer, Call

_Body = TypeVar("_Body", bound=api.Registration)
_Body_contra = TypeVar("_Body_contra", bound=api.Registration, contravariant=True)
_FORMS: dict[Kind, tuple[type[api.Registration], str]] = {  # the body, and its list of files
    Kind.DATASET: (api.RegisterDataset, "files"),
    Kind.IMPORTED_MODEL: (api.RegisterImportedModel, "files"),
    Kind.MODEL: (api.RegisterModel, "source"),
}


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
    body_type, list_name = _FORMS[kind]
    fields = FormFields(body_type)
    organisation = partial(organisation_in, call, fields)
    with ExitStack() as stack:
        content = FormFiles(call, stack, kind, organisation)
        wheels = FormFiles(call, stack, Kind.DATASET, organisation)
        for part in form_parts(call.headers, call.stream):
            if part.name in ("file", list_name):
                content.add_file(part)
            elif part.name == "archive":
                content.add_archive(part)
            elif part.name == "wheels" and "wheels" in FILE_FIELDS[body_type]:
                wheels.add_wheels(part)
            else:
                fields.add(part)
        if not content.files and kind != Kind.MODEL:
            raise Invalid("the form has no file: add one, as with curl -F file=@data.csv")
        body = fields.body(**{list_name: content.files})
        if wheels.staging:
            body = attachments.with_wheels(call.ports, call.caller, body, wheels.staging, wheels.files)
        reserved, stored = (content.staging.id, content.staging.stored) if content.staging else (None, {})
        answer = register(call.ports, call.caller, body, call.idempotency_key, reserved=reserved, stored=stored)
        return registration(answer)


def organisation_in(call: Call, fields: FormFields) -> str:
    """The organisation that stores the files. Also refuses a wrong name, before the files are sent."""
    for name in fields.texts.get("name", ()):
        check_name(name.rpartition("/")[2])
    if "organisation" in fields.texts:
        return organisation_of(call.caller, fields.texts["organisation"][0])
    try:
        return organisation_of(call.caller, None)
    except Invalid as error:
        raise Invalid(f"{error.message} (in a form, that field comes before the files)") from error

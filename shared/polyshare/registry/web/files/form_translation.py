"""The request of a translation as a form, which can carry an example and wheels."""

from __future__ import annotations

from contextlib import ExitStack

from polyshare.core import api
from polyshare.core.domain.assets import Kind, Role
from polyshare.errors import Invalid
from polyshare.registry.operations.access import find, organisation_of
from polyshare.registry.operations.registration import attachments
from polyshare.registry.operations.registration.translations import check_translation
from polyshare.registry.web.files.form import form_parts
from polyshare.registry.web.files.form_fields import FormFields
from polyshare.registry.web.files.form_files import FormFiles
from polyshare.registry.web.route import Call


def read_translation(call: Call) -> api.Translate:
    """The request of a form. Its files are registered as datasets, which the request names."""
    assert call.stream is not None
    fields = FormFields(api.Translate)
    with ExitStack() as stack:
        example = FormFiles(call, stack, Kind.DATASET, lambda: _organisation(call, fields))
        wheels = FormFiles(call, stack, Kind.DATASET, lambda: _organisation(call, fields))
        for part in form_parts(call.headers, call.stream):
            if part.name == "example" and part.filename is not None:
                example.add_file(part)
            elif part.name == "wheels":
                wheels.add_wheels(part)
            else:
                fields.add(part)
        body: api.Translate = fields.body()
        if not example.files and not wheels.files:
            return body
        if example.files and body.example is not None:
            raise Invalid("send the example either as files or as a dataset's name")
        if wheels.files and body.packages is not None:
            raise Invalid("send either wheels or packages")
        model = check_translation(call.ports, call.caller, body)
        if wheels.staging:
            body.packages = attachments.register_wheels(
                call.ports, call.caller, wheels.staging, wheels.files, model.visibility
            )
        if example.staging:
            body.example = attachments.register_example(call.ports, call.caller, example.staging, example.files)
    return body


def _organisation(call: Call, fields: FormFields) -> str:
    """The organisation that stores the files: the model's, or else the caller's only one."""
    for reference in fields.texts.get("model", ()):
        with call.ports.catalogue.reading() as connection:
            owner = find(connection, call.caller, reference, call.ports.clock.now()).organisation
        if owner in call.caller.organisations_as(Role.PUBLISHER):
            return owner
    try:
        return organisation_of(call.caller, None)
    except Invalid as error:
        raise Invalid(
            "you belong to several organisations: send the field model before the files, or register them as datasets"
        ) from error

"""Upload routes shared by several functions."""

from __future__ import annotations

from polyshare.core import api
from polyshare.registry.operations.registration.register import confirm, uploading
from polyshare.registry.operations.uploads.earlier_parts import EarlierParts
from polyshare.registry.operations.uploads.lifecycle import sign
from polyshare.registry.web.route import Answer, Call


def registration(answer: api.Registered | api.Uploading) -> Answer:
    """201 for a registered asset, 202 while files are missing."""
    return Answer(201 if isinstance(answer, api.Registered) else 202, answer)


def upload_urls(call: Call[api.AskUploadUrls]) -> Answer:
    """Presigned PUT URLs for the parts of an upload."""
    with call.ports.catalogue.reading() as connection:
        asset = uploading(connection, call.caller, call.path["id"])
    return Answer(
        200, api.UploadUrls(sign(call.ports, asset.id, call.body.parts, EarlierParts(call.ports, call.caller, asset)))
    )


def confirm_upload(call: Call) -> Answer:
    """Register an asset after its files are uploaded: 202 while its files are still being checked. Idempotent."""
    return registration(confirm(call.ports, call.path["id"], call.caller))

"""Downloads the files that define the environments of a job, for `polyshare reproduce`."""

from __future__ import annotations

from polyshare.client.calls.endpoint import segment
from polyshare.client.sdk.client import Client
from polyshare.core import api


def stored_definitions(client: Client, ref: str) -> api.Definitions:
    """The unchecked files of the environments of an asset's job."""
    return client._endpoint.call("GET", "register_model", "/environment" + segment(ref), api.Definitions)

"""The form that registers a dataset."""

from __future__ import annotations

from urllib.parse import urlsplit

from msgspec import structs

from polyshare.core import api
from polyshare.core.domain import inheritance
from polyshare.core.domain.card import CARD_NAMES
from polyshare.core.domain.manifest import is_own
from polyshare.core.domain.metadata import Metadata
from polyshare.core.domain.selection import Selection
from polyshare.errors import Conflict, Erased, Invalid, NotFound
from polyshare.page.answers import Page
from polyshare.page.views.card import card_of
from polyshare.page.views.sections import sizes
from polyshare.page.visitors import check_publisher
from polyshare.registry.operations.access import organisation_of
from polyshare.registry.operations.reading.fetch_asset import document as document_of
from polyshare.registry.operations.registration.files import register_dataset
from polyshare.registry.web.files.uploads import registration
from polyshare.registry.web.route import Answer, Call


def add(call: Call) -> Answer:
    """Register a dataset by choosing or dropping files."""
    check_publisher(call.caller)
    store = urlsplit(call.ports.settings.public_store_endpoint)
    return Answer(200, Page("add.html", store=f"{store.scheme}://{store.netloc}"))


def left_out(call: Call[api.Paths]) -> Answer:
    """Those of a folder's paths that the command line would not register."""
    takes = Selection().takes
    paths = [path for path in call.body.paths if is_own(path.partition("/")[0]) or not takes(path)]
    return Answer(200, api.Paths(paths))


def add_dataset(call: Call[api.RegisterDataset]) -> Answer:
    """Register the files that a browser sends: as register_dataset does, but a next version keeps the metadata."""
    body = structs.replace(call.body, metadata=inheritance.merged(_inherited(call), call.body.metadata))
    return registration(register_dataset(call.ports, call.caller, body, call.idempotency_key))


def _inherited(call: Call[api.RegisterDataset]) -> inheritance.Fields:
    """Return the metadata that the new version inherits from the newest version of its name.

    If the upload has its own README.md, the fields that came from the earlier README.md are left out.
    """
    name = f"{organisation_of(call.caller, call.body.organisation)}/{call.body.name}"
    try:
        earlier = document_of(call.ports, call.caller, name)
    except (NotFound, Erased, Conflict, Invalid):
        return {}
    fields = inheritance.lasting(Metadata.from_json(earlier.metadata).values())
    if not any(file.path in CARD_NAMES for file in call.body.files):
        return fields
    card = card_of(call.ports, call.caller, earlier.id, sizes(call.ports, call.caller, earlier))
    return inheritance.without(fields, card.metadata({})) if card else fields

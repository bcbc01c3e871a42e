"""Maps MLflow's names of models, such as `acme.digits` or `Risk Model`, to the registry's `org/name`."""

from __future__ import annotations

import re
from contextlib import suppress
from hashlib import sha256
from typing import Any
from urllib.parse import unquote

from polyshare.client import Client
from polyshare.client.calls.paging import PAGE, entries
from polyshare.client.integrations.mlflow.metadata import CREATED, DELETED, MODEL, NAME, RUN, fields_of
from polyshare.core.api import Listed, Listing
from polyshare.core.domain.assets import check_name
from polyshare.errors import Conflict, Invalid, NotFound

_SHOWN = ("origin", NAME, CREATED, DELETED, MODEL, RUN)
_LONGEST_SHOWN = 200  # characters; lists shorten longer texts
_ORIGIN = re.compile(r".*/#/models/([^/]+)/versions/([0-9]+)")


def locate(client: Client, name: str) -> str:
    """org/name from MLflow's form: name, or org.name if there is such an organisation. Raises Invalid or Conflict."""
    own, (prefix, dot, rest) = client.profile.organisation, name.partition(".")
    if not (dot and rest and is_name(prefix)):
        if not own:
            raise Invalid(f"the model {name!r} has no organisation: write ORG.{name}")
        return stored_name(client, own, name)
    qualified = stored_name(client, prefix, rest)
    if not own:
        return qualified
    plain = stored_name(client, own, name)
    if not exists(client, plain):
        return qualified if prefix == own or _is_organisation(client, prefix) else plain
    if not exists(client, qualified):
        return plain
    if prefix != own:  # otherwise another organisation could replace a model by publishing one
        raise Conflict(f"{name} can mean {plain} or {qualified}: write {own}.{name}, or load polyshare:/{qualified}")
    return qualified


def stored_name(client: Client, organisation: str, name: str) -> str:
    """The org/name for an MLflow name. `Risk Model` gets risk-model, or `unique_name` if that is another asset."""
    if is_name(name):
        return f"{organisation}/{name}"
    unique, plain = unique_name(organisation, name), f"{organisation}/{simplified(name)}"
    if not is_name(simplified(name)) or exists(client, unique):
        return unique
    found = versions(client, plain)
    return unique if found and all(written_name(one) != name for one in found) else plain


def simplified(name: str) -> str:
    return re.sub("[^a-z0-9._-]+", "-", name.lower()).strip("._-")


def unique_name(organisation: str, name: str) -> str:
    return f"{organisation}/{simplified(name)[:55] or 'model'}-{sha256(name.encode()).hexdigest()[:8]}"


def is_name(text: str) -> bool:
    try:
        return bool(check_name(text))
    except Invalid:
        return False


def exists(client: Client, name: str) -> bool:
    organisation, _, short = name.partition("/")
    return bool(client.list(organisation=organisation, name=short, limit=1).assets)


def versions(client: Client, name: str) -> list[Listed]:
    """The readable versions of org/name, newest first."""
    organisation, _, short = name.partition("/")
    return sorted(listed(client, organisation=organisation, name=short), key=lambda one: -(one.version or 0))


def listed(client: Client, **wanted: Any) -> list[Listed]:
    """All named assets of a list, with the fields that say where they are from."""

    def page(cursor: str | None) -> tuple[list[Listed], str | None]:
        answer: Listing = client.list(**wanted, cursor=cursor, limit=PAGE, show=_SHOWN)
        return answer.assets, answer.cursor

    found = [one for one in entries(page, "models", 1_000_000) if one.version]
    for one in found:
        if any(len(str(one.fields.get(field))) >= _LONGEST_SHOWN for field in ("origin", NAME)):
            one.fields |= fields_of(client.document(one.id))
    return found


def imported_from(version: Listed) -> tuple[str, int] | None:
    """The name and the number that an imported version has in MLflow."""
    origin = _ORIGIN.fullmatch(str(version.fields.get("origin")))
    return (unquote(origin[1]), int(origin[2])) if origin else None


def written_name(version: Listed) -> str | None:
    """The name by which MLflow knew a version's model, if that is recorded."""
    origin = imported_from(version)
    return version.fields.get(NAME) or (origin[0] if origin else None)


def _is_organisation(client: Client, name: str) -> bool:
    """Whether you can read an asset of this organisation, or belong to it."""
    if client.list(organisation=name, limit=1).assets:
        return True
    if client.profile.token:
        with suppress(NotFound):  # a registry without the function hf
            caller = client._endpoint.call("GET", "hf", "/api/whoami-v2", dict[str, Any])
            return any(one.get("name") == name for one in caller.get("orgs", ()))
    return False

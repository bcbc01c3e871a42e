"""Writes and filters the audit log. No decision may depend on it, because a rebuild can't restore it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import sqlalchemy as sa

from polyshare.core.domain.assets import Caller
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.catalogue.tables import audit
from polyshare.registry.operations.access import partner_of

REGISTRY = Caller("polyshare")  # the subject of changes that no user requested directly


def note(
    connection: sa.Connection,
    caller: Caller,
    action: str,
    asset: Asset | None,
    now: float,
    *,
    organisation: str | None = None,
    detail: Mapping[str, Any] | None = None,
) -> None:
    """Write to the audit log of the asset's organisation."""
    entry = {
        "at": now,
        "organisation": organisation or (asset.organisation if asset is not None else ""),
        "subject": caller.subject or "anonymous",
        "action": action,
        "asset": asset.id if asset is not None else None,
        "detail": dict(detail) if detail else None,
    }
    connection.execute(audit.insert(), entry)


def note_reader(connection: sa.Connection, caller: Caller, asset: Asset, now: float, **detail: Any) -> None:
    """Write a read to the audit log, with the organisation through which the caller has access."""
    through = asset.organisation if caller.role(asset.organisation) else partner_of(connection, caller, asset, now)
    note(connection, caller, "read", asset, now, detail={**detail, "organisation": through})


def matching(person: str, action: str, since: float, until: float) -> list[sa.ColumnElement[bool]]:
    """The SQL conditions for entries in a period, optionally of one person and one action.

    A person's entries include the actions of their tokens, and the changes of their role.
    """
    conditions = [audit.c.at >= since, audit.c.at < until]
    if person:
        token_prefix = f"{person} ("
        is_of_token = sa.func.substr(audit.c.subject, 1, len(token_prefix)) == token_prefix
        is_about_person = audit.c.detail["person"].as_string() == person
        conditions.append((audit.c.subject == person) | is_of_token | is_about_person)
    if action:
        conditions.append(audit.c.action.in_({action.replace("_", " "), action.replace(" ", "_")}))  # both occur
    return conditions

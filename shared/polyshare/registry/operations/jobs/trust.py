"""Tells the runner whether a job runs only code of the user of a personal registry.

On a machine without namespaces for a sandbox, the runner refuses the code of other people.
"""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.core.domain.assets import Kind
from polyshare.core.domain.channels import OF_SCORER
from polyshare.core.domain.origin import is_own_code
from polyshare.registry.catalogue.assets import Asset
from polyshare.registry.operations.reading.origin import has_foreign_code, inputs_by_role, origin_of


def trust_in(connection: sa.Connection, asset: Asset, user: str) -> dict[str, str]:
    """The entries of `Job.requires` for an asset's job, on the personal registry of `user`."""
    inputs = inputs_by_role(connection, asset)
    if asset.kind == Kind.EVALUATION:  # its only code from users is its scoring program
        authors = {inputs[role].owner for role in OF_SCORER if role in inputs}
        is_trusted = not authors or {*authors, asset.owner} == {user}
        return {"trusted": "yes"} if is_trusted else {}
    if not is_own_code(user, asset.owner, origin_of(connection, asset)) or has_foreign_code(connection, user, inputs):
        return {}
    imported = [role for role, parent in inputs.items() if parent.kind == Kind.IMPORTED_MODEL]
    return {"trusted": "yes", "imported": " ".join(imported)}

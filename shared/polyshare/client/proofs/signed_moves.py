"""Moves an alias with the user's SSH signature, which covers the alias, the version and the alias's previous move."""

from __future__ import annotations

import secrets
from pathlib import Path

from msgspec.structs import replace

from polyshare.client.auth.signing import sign
from polyshare.client.calls.connection import Connection
from polyshare.client.calls.endpoint import segment
from polyshare.client.proofs.documents import checked_document
from polyshare.core import api
from polyshare.core.domain.assets import alias_reference, check_alias
from polyshare.errors import Conflict, Invalid
from polyshare.verify.ledger import move_statement


def set_signed_alias(connection: Connection, ref: str, request: api.SetAlias, key: Path) -> api.Aliases:
    """Sign and send a move. The version is verified first, so the registry can't get another version signed."""
    alias = request.alias
    check_alias(alias)
    document = checked_document(connection, ref)
    if document.name is None:
        raise Invalid(f"{ref} has no name, so its versions can't have aliases")
    reference, path = alias_reference(document, alias), segment(document.id)

    def send(previous: str | None) -> api.Aliases:
        salt = secrets.token_hex(32)
        signature = sign(key, move_statement(reference, document.address.lower(), previous, salt, request.reason))
        move = api.SignedMove(previous=previous, salt=salt, signature=signature)
        body = replace(request, signed=move)
        return connection.endpoint.call("POST", "govern", f"{path}/alias", api.Aliases, body)

    history = connection.endpoint.call("GET", "govern", f"{path}/aliases", api.Aliases)
    addresses = (move.address for move in history.moves if move.alias == alias and move.address)
    try:
        return send(next(addresses, None))
    except Conflict as error:
        previous = error.fields.get("previous")
        if not isinstance(previous, str):
            raise
    return send(previous)  # the alias moved meanwhile, or points to a version that the caller can't read

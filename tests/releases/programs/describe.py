"""Prints a registry's answers as JSON, except those about `local/queued`. Runs with release 2ee372d and later ones."""

import json

import msgspec

from polyshare import Client

with Client() as client:
    assets = [asset for asset in client.list().assets if asset.name != "queued"]
    answers = {
        "assets": {asset.id: asset for asset in assets},
        "documents": {asset.id: client.document(asset.id) for asset in assets if not asset.erased},
        "grants": {asset.id: client.grants(asset.id) for asset in assets},
        "search": client.list(where=["licence=CC BY 4.0"]),
        "aliases": client.aliases("local/forest"),
        "log": client.log("local/forest"),
        "tokens": client.tokens(),
        "trust_root": client.trust_root(),
        "audit": client.audit(asset=client.status("local/erased@1").id),
    }
    if hasattr(client, "people"):  # since format 9
        answers["roles"] = {person.name: person.role for person in client.people().people}
print(json.dumps(msgspec.to_builtins(answers)))

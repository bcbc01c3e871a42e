"""Disclosed metadata are proven, and nothing else of the asset is in the file."""

from __future__ import annotations

import json
from dataclasses import replace
from typing import Any

import msgspec
import pytest

from polyshare.core.api import Disclosure
from polyshare.errors import Conflict, Invalid
from polyshare.verify.checks.disclosure import disclose, verify_disclosure


def judge(world: Any, disclosure: Disclosure) -> tuple[int, dict[str, str]]:
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality())
    read = msgspec.json.decode(msgspec.json.encode(disclosure), type=Disclosure)
    report = verify_disclosure(read, root)
    assert json.dumps(report.to_json())
    return report.exit_code, {claim.name: claim.detail for claim in report.claims}


def test_chosen_fields_are_proven_and_nothing_else_is_shown(world: Any) -> None:
    document = world.proven(world.dataset)
    disclosure = disclose(document, ["licence"])
    code, claims = judge(world, disclosure)
    assert code == 0
    assert claims.pop("revocation").startswith("not revoked as of 20")
    assert claims == {"asset": f"the dataset {world.dataset.address} is on the ledger", "licence": "CC0"}
    report = verify_disclosure(disclosure, replace(world.ledger.trust_root(), finality=world.ledger.finality()))
    found = world.verify(world.fetch(document), node=False)
    assert (report.block, report.time, report.vouched) == (found.block, found.time, found.vouched)
    text = msgspec.json.encode(msgspec.structs.replace(disclosure, proof=world.proven(world.dataset).proof)).decode()
    shown = [field["value"] for field in document.metadata["fields"] if field["name"] != "licence"]
    assert not [
        value for value in (*shown, *world.files[document.id]) if isinstance(value, str) and f'"{value}"' in text
    ]
    assert all(field["salt"] not in text for field in document.metadata["fields"] if field["name"] != "licence")


def test_other_values_and_assets_are_refuted(world: Any) -> None:
    disclosure = disclose(world.proven(world.dataset), ["licence", "name"])
    licence, name = disclosure.fields
    forged = [
        msgspec.structs.replace(disclosure, fields=[msgspec.structs.replace(licence, value="MIT")]),
        msgspec.structs.replace(disclosure, fields=[msgspec.structs.replace(licence, name="award")]),
        msgspec.structs.replace(disclosure, fields=[msgspec.structs.replace(licence, name="")]),
        msgspec.structs.replace(disclosure, fields=[msgspec.structs.replace(licence, proof=name.proof)]),
        msgspec.structs.replace(disclosure, fields=[msgspec.structs.replace(licence, proof=licence.proof[:-1])]),
        msgspec.structs.replace(disclosure, address=world.model.address),
        msgspec.structs.replace(disclosure, address="0x" + "11" * 20),
    ]
    assert [judge(world, one)[0] for one in forged] == [1] * len(forged)
    for one in forged[:5]:
        assert judge(world, one)[1][one.fields[0].name] == "the asset has another value"
    assert judge(world, forged[-1])[1] == {"asset": "the code at this address is not that of an asset's contract"}
    world.revoke(world.dataset, "wrong labels", 1)
    assert judge(world, disclose(world.proven(world.dataset), ["licence"]))[0] == 1


def test_forged_field_with_the_name_of_a_check_is_no_revocation(world: Any) -> None:
    disclosure = disclose(world.proven(world.dataset), ["licence"])
    renamed = msgspec.structs.replace(disclosure.fields[0], name="revocation")
    root = replace(world.ledger.trust_root(), finality=world.ledger.finality())
    report = verify_disclosure(msgspec.structs.replace(disclosure, fields=[renamed]), root)
    assert report.verdict == "mismatch"


def test_unknown_fields_and_unproven_assets_are_refused(world: Any) -> None:
    with pytest.raises(Invalid, match="no field"):
        disclose(world.proven(world.dataset), ["award"])
    with pytest.raises(Conflict, match="not on the ledger yet"):
        disclose(world.dataset, ["licence"])


def test_revoked_sources_and_models_count(world: Any) -> None:
    world.revoke(world.dataset, "poisoned", 1)
    code, claims = judge(world, disclose(world.proven(world.translation), ["kind"]))
    assert (code, claims["sources not revoked"]) == (1, f"REVOKED: dataset {world.dataset.address}")
    world.revoke(world.model, "backdoor", 1)
    _, claims = judge(world, disclose(world.proven(world.translation), ["kind"]))
    assert claims["revocation"] == "the asset is REVOKED with its model"

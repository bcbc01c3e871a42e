"""The published schema of proofs is up to date, and real proofs match it."""

from __future__ import annotations

import json

import pytest
from jsonschema import Draft202012Validator

from harness.paths import ROOT
from harness.proofs.vectors import FOLDER
from tools.proof_schema import schema


def test_published_schema_is_up_to_date() -> None:
    message = "docs/proof.schema.json is stale: make generate"
    assert json.loads((ROOT / "docs" / "proof.schema.json").read_text()) == schema(), message


@pytest.mark.parametrize("path", sorted(FOLDER.glob("*.json")), ids=lambda path: path.stem)
def test_real_proofs_match_the_schema(path) -> None:  # type: ignore[no-untyped-def]
    for document in json.loads(path.read_bytes())["documents"]:
        Draft202012Validator(schema()).validate(document)

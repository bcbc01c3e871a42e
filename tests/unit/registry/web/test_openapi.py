"""The OpenAPI document is up to date, valid and complete."""

from __future__ import annotations

import json
from typing import Any

import pytest
from jsonschema import Draft202012Validator
from openapi_spec_validator import validate

from harness.paths import ROOT
from polyshare.core.http.problems import PROBLEM
from polyshare.errors import PolyshareError
from tools import openapi

DOCUMENT = openapi.document()
COMMITTED = ROOT / "docs" / "openapi.json"


def operations() -> list[tuple[str, str, dict[str, Any]]]:
    return [(path, method, found) for path, item in DOCUMENT["paths"].items() for method, found in item.items()]


def test_committed_document_is_up_to_date() -> None:
    message = "docs/openapi.json is stale: .venv/bin/python -m tools.openapi > docs/openapi.json"
    assert json.loads(COMMITTED.read_text()) == DOCUMENT, message


def test_document_is_valid_openapi() -> None:
    validate(DOCUMENT)


def test_every_function_of_the_stack_is_documented() -> None:
    assert {path.split("/")[1] for path, _, _ in operations()} == set(openapi.API)


def test_operations_have_unique_ids_and_summaries() -> None:
    names = [found["operationId"] for _, _, found in operations()]
    assert len(set(names)) == len(names)
    assert all(found["summary"] for _, _, found in operations())


@pytest.mark.parametrize(
    ("path", "method", "found"), operations(), ids=lambda value: value if isinstance(value, str) else ""
)
def test_examples_match_their_schemas(path: str, method: str, found: dict[str, Any]) -> None:
    for content in found.get("requestBody", {}).get("content", {}).values():
        schema = {**content["schema"], "components": DOCUMENT["components"]}
        Draft202012Validator(schema).validate(content["example"])
    for parameter in found.get("parameters", ()):
        if "example" in parameter:
            Draft202012Validator(parameter["schema"]).validate(_read(parameter["example"]))


def test_problem_types_are_unique() -> None:
    types = [answer["description"].rpartition(" ")[2] for answer in DOCUMENT["components"]["responses"].values()]
    assert len(set(types)) == len(types)
    assert PROBLEM + PolyshareError.slug in types


def test_no_number_leaves_its_width_to_a_generator() -> None:
    """Go's would take a float32, in which today's times are up to a minute off."""
    schemas = json.dumps(DOCUMENT["components"]["schemas"])
    assert schemas.count('"type": "number"') == schemas.count('"format": "double"') > 0
    assert schemas.count('"type": "integer"') == schemas.count('"format": "int64"') > 0


@pytest.mark.parametrize(
    ("path", "names"),
    [
        ("/register_dataset", {"file", "archive"}),
        ("/register_model/imported", {"file", "archive"}),
        ("/register_model", {"source", "archive", "wheels"}),
        ("/translate", {"example", "wheels"}),
    ],
)
def test_forms_have_their_file_fields(path: str, names: set[str]) -> None:
    form = DOCUMENT["paths"][path]["post"]["requestBody"]["content"]["multipart/form-data"]["schema"]
    files = {name for name, field in form["properties"].items() if field.get("items", field).get("format") == "binary"}
    assert files == names
    assert files.isdisjoint(form["required"])


def _read(text: str) -> object:
    try:
        return float(text)
    except ValueError:
        return text

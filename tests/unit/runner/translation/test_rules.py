"""The rules that a certificate gives to the predictor, and their types."""

import json

import msgspec
import pytest

from harness.paths import VECTORS
from polyshare.runner.translation import certificate
from polyshare.toolkit.data.rules import ProcessingRules, ReadingRules, Rules, SeriesRules

STORED = (VECTORS / "translation-format-2" / "certificate.json").read_bytes()


def test_rules_are_plain_json_of_their_type():
    document = json.loads(STORED)
    document["inputs"] |= {
        "reading": {"columns": ["day", "late"], "parameters": {"decimal": ","}},
        "series": {"time": "day", "group": ["town"]},
        "texts": {"X": [{"column": "town", "spellings": {"": "none"}}]},
    }
    document["processing"] = {"task": "a", "takes": ["text"], "vocabulary": 9, "max_length": 8, "tested_length": 7}
    rules = certificate.decode_certificate(json.dumps(document).encode()).rules()
    assert rules.keys() == Rules.__annotations__.keys()
    assert msgspec.json.decode(json.dumps(rules), type=Rules) == rules
    assert rules["series"] == document["inputs"]["series"]
    assert rules["processing"] == document["processing"]


@pytest.mark.parametrize(
    ("rules", "struct"),
    [(ReadingRules, certificate.Reading), (SeriesRules, certificate.Series), (ProcessingRules, certificate.Processing)],
)
def test_rules_have_the_fields_of_the_certificate(rules, struct):
    assert tuple(rules.__annotations__) == struct.__struct_fields__

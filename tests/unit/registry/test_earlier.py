"""Facts that earlier releases stored only in sentences become fields, and today's sentences decide nothing."""

import json

import pytest
from msgspec.structs import replace

from harness.paths import VECTORS
from polyshare.registry.operations.earlier.answers import ambiguous_units, labels_refused_rows
from polyshare.registry.operations.journal.changes import read_change
from polyshare.runner.sandbox.sources import RELEASED
from polyshare.runner.translation.certificate import Feature, Input, Standalone, decode_certificate

STORED = decode_certificate((VECTORS / "translation-format-2/certificate.json").read_bytes())
MOVE = {"change": "alias", "at": 1.0, "alias": "production", "removed": False}
RESULT = {"change": "result", "at": 1.0, "outcome": 2, "metadata": {}, "run": {}, "files": []}
RESULT |= dict.fromkeys(("salt", "content_root", "provenance"), "00")


@pytest.mark.parametrize(("by", "by_rule"), [("alice (retraining rule)", True), ("alice", False)])
def test_a_move_without_the_field_is_read_by_its_mover(by, by_rule):
    assert read_change(MOVE | {"by": by}).by_rule is by_rule


@pytest.mark.parametrize(("reason", "is_cancelled"), [("cancelled by alice", True), ("killed", False), (None, False)])
def test_a_result_without_the_field_is_read_by_its_reason(reason, is_cancelled):
    assert read_change(RESULT | {"reason": reason}).is_cancelled is is_cancelled


def test_the_fields_take_precedence_over_the_sentences():
    assert not read_change(MOVE | {"by": "eve (retraining rule)", "by_rule": False}).by_rule
    assert not read_change(RESULT | {"reason": "cancelled by the kernel", "is_cancelled": False}).is_cancelled


def with_inputs(**changes):
    return replace(STORED, inputs=replace(STORED.inputs, **changes))


def test_only_units_in_lower_case_with_two_meanings_are_ambiguous():
    stored = [Feature("a", unit=unit) for unit in ("mw", "kb/s", "kg", "m")]
    assert ambiguous_units(with_inputs(encoding=[*stored, Feature("b", unit="mV", exact_unit=True)])) == ["kb/s", "mw"]


@pytest.mark.parametrize(
    ("dtype", "hints", "is_unknown"),
    [("float32", {}, True), ("float32", {"range": [0, 1]}, False), ("uint8", {}, False)],
)
def test_a_network_needs_the_range_of_its_pixels(dtype, hints, is_unknown):
    assert with_inputs(signature=[Input("x", dtype, [None, 3, 8, 8], hints)]).lacks_pixel_range() is is_unknown


def test_only_earlier_standalone_files_with_integer_labels_answer_refused_rows():
    gate = next(one for one in json.loads(RELEASED.read_bytes())["0.9.0"] if one.startswith("uv:gate@"))
    integers = replace(STORED, classes=[0, 1], standalone=Standalone(file=STORED.onnx))
    assert labels_refused_rows(integers, gate)
    assert not labels_refused_rows(replace(integers, classes=["no", "yes"]), gate)
    assert not labels_refused_rows(integers, "uv:gate@sha256:" + "0" * 64)

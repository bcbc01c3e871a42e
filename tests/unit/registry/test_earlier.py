"""Facts that earlier releases stored only in sentences become fields, and today's sentences decide nothing."""

import pytest

from polyshare.registry.operations.journal.changes import read_change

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

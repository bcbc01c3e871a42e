"""The tutorial of deliveries on two embedded registries. tests/infra/qbft has it with validators."""

import re

import pytest

from harness.documentation.sites import follow_tutorial
from harness.machines.machine import Machine

pytestmark = pytest.mark.slow


def test_a_model_is_served_at_another_site_until_its_recall_arrives(tmp_path):
    with Machine(tmp_path).running() as lab:
        verified, shown = follow_tutorial(lab)
    assert verified.startswith("VERIFIED\n")
    assert re.search(
        r"✓ ONNX agreement.*✓ licences +CC0-1\.0.*✓ scores .*accuracy.*✓ alias .*2009", verified, re.DOTALL
    )
    assert re.search(r"origin +the same files as local/species@1", shown)

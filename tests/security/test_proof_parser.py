"""Any bytes as a document: verification ends with a report, soon, and accepts none that differ from the real one."""

from __future__ import annotations

import base64
import copy
import json
from pathlib import Path
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from harness.attackers.attacks import Case, case
from polyshare.verify import verify
from polyshare.verify.ledger.record import read_trust_root

FAST = settings(max_examples=50, deadline=2000, suppress_health_check=[HealthCheck.function_scoped_fixture])
EMPTY = "gA=="  # the node of an empty trie, which nothing needs
JSON: Any = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | st.text(max_size=20),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(st.text(max_size=8), inner, max_size=3),
    max_leaves=6,
)


@pytest.fixture(params=["log", "qbft", "lab"])
def real(request: pytest.FixtureRequest, tmp_path: Path) -> tuple[Case, Path]:
    found = case(request.param, 1)
    for path, text in found.files.items():
        (tmp_path / path).write_text(text)
    return found, tmp_path


def code(found: Case, folder: Path, document: bytes) -> int:
    (folder / "polyshare.json").write_bytes(document)
    return verify(folder, read_trust_root(found.trust)).exit_code


def places(value: Any) -> list[tuple[Any, Any]]:
    """Every value in a JSON document, as its parent and its key."""
    items = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else ()
    return [place for key, inner in items for place in [(value, key), *places(inner)]]


@FAST
@given(data=st.data())
def test_values_of_other_types_never_crash_it(real: tuple[Case, Path], data: st.DataObject) -> None:
    found, folder = real
    document = copy.deepcopy(found.document)
    parent, key = data.draw(st.sampled_from(places(document)))
    parent[key] = data.draw(JSON)
    text = json.dumps(document).encode("utf-8", "surrogatepass")
    assert code(found, folder, text) in (0, 1, 2)


@FAST
@given(data=st.data())
def test_no_changed_byte_of_the_proof_is_accepted(real: tuple[Case, Path], data: st.DataObject) -> None:
    found, folder = real
    document = copy.deepcopy(found.document)
    proof = document["proof"]
    fields = [
        (proof["block"], "header"),
        *((proof["nodes"], index) for index, node in enumerate(proof["nodes"]) if node != EMPTY),
    ]
    parent, key = data.draw(st.sampled_from(fields))
    content = bytearray(base64.b64decode(parent[key]))
    # A seal's last byte only helps to recover its key, which the proof has. No hash covers it.
    seals = found.header.seals if key == "header" and found.header.is_sealed else ()
    unused = {content.index(seal) + 64 for seal in seals}
    position = data.draw(st.integers(0, len(content) - 1).filter(lambda one: one not in unused))
    content[position] ^= data.draw(st.integers(1, 255))
    parent[key] = base64.b64encode(content).decode()
    assert code(found, folder, json.dumps(document).encode()) != 0


@FAST
@given(document=st.binary(max_size=300))
def test_other_bytes_are_refused(real: tuple[Case, Path], document: bytes) -> None:
    found, folder = real
    assert code(found, folder, document) == 2

"""The tests of registry/verify/test_disclosure.py on the command line."""

from __future__ import annotations

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import msgspec
import pytest

from polyshare.cli import main
from polyshare.core.domain.assets import Kind
from polyshare.verify.checks.disclosure import disclose
from polyshare.verify.ledger.record import trust_root_document


def test_disclosure_needs_a_trust_root(
    world: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    file = tmp_path / "licence.json"
    file.write_bytes(msgspec.json.encode(disclose(world.proven(world.dataset), ["licence"])))
    assert main(["verify", str(file)]) == 2
    assert "pass --trust" in capsys.readouterr().err


def test_disclosure_passes_for_no_claim_and_no_file(
    world: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    trust, root = tmp_path / "trust.json", replace(world.ledger.trust_root(), finality=world.ledger.finality())
    trust.write_text(json.dumps(trust_root_document(root)))
    asset = world.add(Kind.IMPORTED_MODEL, "mine", {"a": b"1"}, training="the platform ran it")
    data = msgspec.json.encode(disclose(world.proven(asset), ["training"]))
    folder = world.fetch(world.proven(world.model))

    def code(name: str, content: bytes) -> int:
        (folder / name).write_bytes(content)
        return main(["verify", str(folder / name), "--offline", "--trust", str(trust)])

    assert code("model.skops", data) == 1
    assert code("fields.json", data.replace(b'"value":', b'"value":"other","value":')) == 1
    assert "duplicate key" in capsys.readouterr().err
    assert code("fields.json", data) == 0
    printed = capsys.readouterr().out
    assert printed.startswith("VERIFIED: only the disclosed fields")
    assert "✓ field training" in printed

"""The public values that `infra/terraform/make_secrets.py` writes for each client of the validators."""

from __future__ import annotations

import json
import runpy
from pathlib import Path
from typing import Any

import pytest

from harness.paths import ROOT
from polyshare.errors import Conflict


def make(folder: Path, client: str | None = None) -> dict[str, Any]:
    script = runpy.run_path(str(ROOT / "infra/terraform/make_secrets.py"))
    script["make"](folder, "polyshare", 1337, "https://issuer.example.org", client)
    own: dict[str, Any] = json.loads((folder / "public.auto.tfvars.json").read_bytes())["ledger"]["own"]
    return own


@pytest.mark.parametrize(("client", "other"), [("besu", "goquorum"), (None, "besu")])
def test_genesis_fits_the_client_which_never_changes(tmp_path: Path, client: str | None, other: str) -> None:
    first = make(tmp_path, client)
    assert first["client"] == (client or "goquorum")
    assert ("transitions" in json.loads(first["genesis"])["config"]) == (client is None)
    with pytest.raises(Conflict, match="never deployed"):
        make(tmp_path, other)
    assert make(tmp_path) == first


def test_the_example_declares_all_values_of_the_ledger(tmp_path: Path) -> None:
    """Terraform drops the others silently."""
    variables = (ROOT / "infra/terraform/examples/kubernetes/variables.tf").read_text()
    declared = variables.partition('variable "ledger"')[2].partition("\nvariable")[0]
    assert [name for name in make(tmp_path) if f" {name} = " not in declared] == []

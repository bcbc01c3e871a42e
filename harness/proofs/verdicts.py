"""What the verifier reports for each attack and each valid case: tests/vectors/verdicts.json.

A change of a verdict or of a message is seen there. `make generate` writes the file anew.
"""

from __future__ import annotations

import json
import subprocess
import tempfile
from functools import cache
from pathlib import Path
from typing import Any

from harness.attackers.attacks import ATTACKS, Case, attacked, case
from harness.paths import ROOT
from polyshare.verify import Outcome, Report, verify
from polyshare.verify.ledger.record import read_trust_root

FILE = ROOT / "tests" / "vectors" / "verdicts.json"
PAGE = ROOT / "shared" / "polyshare" / "verify" / "javascript" / "verify.html"


def judge(found: Case, folder: Path, **options: Any) -> Report:
    """Write a case's files and document to a folder, and verify it."""
    folder.mkdir(exist_ok=True)
    for path, text in found.files.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)
    (folder / "polyshare.json").write_text(json.dumps(found.document))
    return verify(folder, read_trust_root(found.trust), **options)


def in_javascript(cases: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Verify cases with the verifier for browsers."""
    node = _node()
    print(json.dumps(cases), file=node.stdin, flush=True)
    found: list[dict[str, Any]] = json.loads(node.stdout.readline())
    return found


@cache
def _node() -> subprocess.Popen[str]:
    """One process for all cases: starting Node and compiling the verifier takes much longer than a case."""
    command = ["node", str(ROOT / "harness/proofs/verify_cases.mjs"), str(PAGE)]
    return subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def verdicts() -> dict[str, Any]:
    """Of valid cases the whole report, of attacks the checks that are not proven."""
    found: dict[str, Any] = {}
    with tempfile.TemporaryDirectory() as name:
        for number, (base, index) in enumerate(sorted({(base, index) for base, index, _ in ATTACKS.values()})):
            report = judge(case(base, index), Path(name, str(number)))
            found[f"valid: {base} {index}"] = {**report.to_json(), "path": ""}
        for attack in ATTACKS:
            report = judge(attacked(attack), Path(name, attack.replace("/", "|").replace("\0", "0")))
            found[attack] = [
                [check.name, check.outcome, check.detail.replace(report.path, "FOLDER")]
                for check in report.checks
                if check.outcome != Outcome.PROVEN
            ]
    return json.loads(json.dumps(found))  # type: ignore[no-any-return]

"""Write the contracts' ABI and bytecode to the library, or with --check list stale files."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

CONTRACTS = ("AssetRegistry", "Dataset", "Model", "ImportedModel", "Translation")
ROOT = Path(__file__).resolve().parents[2]
FORGE = ROOT / "node_modules" / ".bin" / "forge"
BUILT = ROOT / "contracts" / "out"
DERIVED = ROOT / "shared" / "polyshare" / "verify" / "ledger" / "contracts"


def main(arguments: list[str]) -> int:
    if not FORGE.exists():
        print("forge is not installed in this checkout: run `make setup`", file=sys.stderr)
        return 1
    environ = {**os.environ, "FOUNDRY_PROFILE": "default"}  # not the profile of a test run
    command = [FORGE, "build", "--quiet", "--root", ROOT, "contracts/src"]
    built = subprocess.run(command, env=environ, check=False, timeout=300)
    if built.returncode:
        return built.returncode
    stale = []
    for name in CONTRACTS:
        path, text = DERIVED / f"{name}.json", derived(name)
        if path.exists() and path.read_text() == text:
            continue
        if "--check" in arguments:
            stale.append(path.relative_to(ROOT).as_posix())
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
    if stale:
        print(f"stale files: {', '.join(stale)}; run `make contracts` and commit them", file=sys.stderr)
    return 1 if stale else 0


def derived(name: str) -> str:
    """The committed JSON of a compiled contract, reproducible on any machine."""
    built = json.loads((BUILT / f"{name}.sol" / f"{name}.json").read_text())
    runtime = built["deployedBytecode"]
    references = runtime.get("immutableReferences", {})
    document = {
        "abi": built["abi"],
        "bytecode": built["bytecode"]["object"],
        "deployedBytecode": runtime["object"],
        # The compiler's keys depend on the other files, so number the immutables from 0 in order of declaration.
        "immutableReferences": {str(number): references[key] for number, key in enumerate(sorted(references, key=int))},
    }
    return json.dumps(document, indent=1) + "\n"


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

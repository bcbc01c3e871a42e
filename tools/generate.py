"""`python -m tools.generate` writes the files that are derived from Python code. A test fails for each stale one."""

from __future__ import annotations

import json
from pathlib import Path

from harness.paths import ROOT
from harness.proofs import verdicts
from polyshare.core.events import ROUTES
from polyshare.runner.translation import certificate, description
from tools import benchmarks, openapi, proof_schema, references, translation_matrix


def main() -> None:
    _write_json(ROOT / "docs/openapi.json", openapi.document())
    _write_json(ROOT / "docs/proof.schema.json", proof_schema.schema())
    _write_json(ROOT / "infra/terraform/modules/eventing/routes.json", ROUTES)
    _write_json(ROOT / "shared/polyshare/runner/translation/certificate.schema.json", certificate.schema(), sort=True)
    _write_json(ROOT / "docs/signature.schema.json", description.schema())
    _write_json(verdicts.FILE, verdicts.verdicts(), indent=1)
    for name, page in references.pages().items():
        (references.FOLDER / name).write_text(page, "utf-8")
    benchmarks.PAGE.write_text(benchmarks.page(), "utf-8")
    translation_matrix.update()


def _write_json(path: Path, content: object, indent: int = 2, *, sort: bool = False) -> None:
    path.write_text(json.dumps(content, indent=indent, sort_keys=sort, ensure_ascii=False) + "\n", "utf-8")


if __name__ == "__main__":
    main()

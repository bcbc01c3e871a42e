"""The tables of docs/reference/translation-matrix.md: measurements by format, and a summary of models on real data.

`update` merges the measurements in .make/translation into
docs/translation-matrix.json and renders the table. Models without a new measurement keep their old one; models that are
no longer declared are dropped.
"""

from __future__ import annotations

import json
from typing import Any

from tests.support.paths import ROOT
from tests.support.translation import declared, pretrained

KEPT = ROOT / ".make" / "translation"
RESULTS = ROOT / "docs" / "translation-matrix.json"
PAGE = ROOT / "docs" / "reference" / "translation-matrix.md"
BEGIN, END = "<!-- matrix: begin -->\n", "<!-- matrix: end -->\n"


def keep(name: str, measured: dict[str, Any]) -> None:
    """Save a test's measurements of a model."""
    KEPT.mkdir(parents=True, exist_ok=True)
    (KEPT / f"{name}.json").write_text(json.dumps(measured))


def results() -> dict[str, Any]:
    return json.loads(RESULTS.read_text()) if RESULTS.is_file() else {}


def missing() -> list[str]:
    """Declared models without a result, and cells with neither a model nor a reason."""
    found, reasons, models = results(), declared.reasons(), declared.models().values()
    cells = {(model.format, kind) for model in models for kind in model.kinds}
    gaps = [f"model {model.name} was not measured" for model in models if model.name not in found]
    return gaps + [
        f"{format} × {kind} has neither a model nor a reason"
        for module in declared.modules()
        for format in module.cannot
        for kind in declared.KINDS
        if kind != "dynamic batch" and (format, kind) not in cells | reasons.keys()
    ]


def render() -> str:
    """The tables. They show only kinds of models that were translated."""
    found = results()
    formats: dict[str, list[declared.Model]] = {format: [] for module in declared.modules() for format in module.cannot}
    for model in declared.models().values():
        if model.name in found and "refused" not in found[model.name]:
            formats[model.format].append(model)
    lines = ["| format | kinds | models | largest difference | same bytes again |", "| --- " * 5 + "|"]
    lines += [f"| {format} | {_cells(models, found)} |" for format, models in formats.items() if models]
    return "\n".join(["", *lines, "", *_real(found), "", *_pretrained(found), ""]) + "\n"


def _cells(models: list[declared.Model], found: dict[str, Any]) -> str:
    measured = [found[model.name] for model in models]
    covered = {kind for model in models for kind in model.kinds}
    covered |= {"dynamic batch" for one in measured if one.get("dynamic_batch")}
    kinds = ", ".join(kind for kind in declared.KINDS if kind in covered)
    excepted = sum(one["verdict"] == "agrees_except" for one in measured)
    count = f"{len(models)}, {excepted} with exceptions" if excepted else len(models)
    largest = max(one["max_difference"] for one in measured)
    same = "yes" if all(one["deterministic"] for one in measured) else "no"
    return f"{kinds} | {count} | {largest:.1e} | {same}"


def _real(found: dict[str, Any]) -> list[str]:
    """The models that were trained on real data, by environment."""
    groups: dict[str, list[dict[str, Any]]] = {}
    for model in declared.models(declared.REAL).values():
        if model.name in found:
            groups.setdefault(model.environment, []).append(found[model.name])
    lines = ["Typical models on real data, compared on fresh rows that the gate never saw:", ""]
    lines += ["| translator | translated | refused | fresh rows | different answers |", "| --- " * 5 + "|"]
    for name, group in groups.items():
        done = [one for one in group if "refused" not in one]
        rows, wrong = sum(one["rows"] for one in done), sum(one["wrong"] for one in done)
        lines.append(f"| `{name}` | {len(done)} | {len(group) - len(done)} | {rows:,} | {wrong} |")
    return lines


def _pretrained(found: dict[str, Any]) -> list[str]:
    lines = ["Pretrained models, run on fresh files and compared with their own libraries:", ""]
    lines += ["| model | task | tested tokens | fresh rows | largest difference |", "| --- " * 5 + "|"]
    for name, model in pretrained.MODELS.items():
        if one := found.get(name):
            cells = model.repository, one["task"], one["tokens"] or "", one["rows"], f"{one['max_difference']:.0e}"
            lines.append(f"| {' | '.join(map(str, cells))} |")
    return lines


def page() -> str:
    """The page with the current tables."""
    before, _, rest = PAGE.read_text().partition(BEGIN)
    return before + BEGIN + render() + END + rest.partition(END)[2]


def update() -> None:
    known = {*declared.models(declared.MODULES + declared.REAL), *pretrained.MODELS}
    merged = {name: one for name, one in results().items() if name in known}
    for path in sorted(KEPT.glob("*.json")):
        if path.stem in known:
            merged[path.stem] = json.loads(path.read_text())
    lines = [f"{json.dumps(name)}: {json.dumps(merged[name], sort_keys=True)}" for name in sorted(merged)]
    RESULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    PAGE.write_text(page())
    print("\n".join(missing()) or f"{RESULTS.name} and {PAGE.name} are up to date")

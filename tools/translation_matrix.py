"""The tables of docs/reference/translation-matrix.md: measurements by format, and a summary of models on real data.

`update` moves the tests' measurements into docs/translation-matrix.json, and renders the tables. Models without a new
measurement keep their old one; models that are no longer declared are dropped.

The page says which measurements are stale, but shows no digest. So a change of an environment changes the page only
if that makes a measurement stale.
"""

from __future__ import annotations

import functools
import json
from collections.abc import Iterable
from typing import Any

from harness.paths import ROOT
from harness.translation import declared, measurement, pretrained
from polyshare.errors import NotFound
from polyshare.runner.sandbox import environment

RESULTS = ROOT / "docs" / "translation-matrix.json"
PAGE = ROOT / "docs" / "reference" / "translation-matrix.md"
BEGIN, END = "<!-- matrix: begin -->\n", "<!-- matrix: end -->\n"
# The environment that trains a model has its translator too, except for models of scikit-learn alone.
_POSSIBLE_TRANSLATORS = {"uv:translator-boosting": "`uv:translator-sklearn` or `uv:translator-boosting`"}

Result = dict[str, Any]


def update() -> None:
    new_files = sorted(measurement.FOLDER.glob("*.json"))
    merged = results() | {path.stem: json.loads(path.read_text()) for path in new_files}
    known = {*declared.models(declared.MODULES + declared.REAL), *pretrained.MODELS}
    names = sorted(known & merged.keys())
    lines = [f"{json.dumps(name)}: {json.dumps(merged[name], sort_keys=True)}" for name in names]
    RESULTS.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    for path in new_files:
        path.unlink()  # or it would later replace a newer result from git
    PAGE.write_text(page())
    print("\n".join(missing()) or f"{RESULTS.name} and {PAGE.name} are up to date")


def results() -> dict[str, Result]:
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


def page() -> str:
    """The page with the current tables."""
    before, _, rest = PAGE.read_text().partition(BEGIN)
    return before + BEGIN + render(results()) + END + rest.partition(END)[2]


def render(found: dict[str, Result]) -> str:
    return "\n".join(["", *_formats(found), "", *_real(found), "", *_pretrained(found), ""]) + "\n"


def _formats(found: dict[str, Result]) -> list[str]:
    """The table of formats. It leaves out the models that are refused on purpose."""
    formats: dict[str, list[declared.Model]] = {format: [] for module in declared.modules() for format in module.cannot}
    for model in declared.models().values():
        if model.name in found and not _is_expected_refusal(found[model.name]):
            formats[model.format].append(model)
    rows = [(format, *_format_cells(models, found)) for format, models in formats.items() if models]
    return _table(("format", "kinds", "models", "largest difference", "same bytes again", "state"), rows)


def _format_cells(models: list[declared.Model], found: dict[str, Result]) -> tuple[object, ...]:
    group = [found[model.name] for model in models]
    covered = {kind for model in models if "failed" not in found[model.name] for kind in model.kinds}
    if any(_values(group, "dynamic_batch")):
        covered.add("dynamic batch")
    kinds = ", ".join(kind for kind in declared.KINDS if kind in covered)
    excepted = _values(group, "verdict").count("agrees_except")
    count = f"{len(models)}, {excepted} with exceptions" if excepted else len(models)
    differences = _values(group, "max_difference")
    largest = f"{max(differences):.1e}" if differences else ""
    return kinds, count, largest, _same_bytes(group), _state(group)


def _same_bytes(group: list[Result]) -> str:
    answers = _values(group, "deterministic")
    if not all(answers):
        return "no"
    return "yes" if len(answers) == len(group) else "unknown"


def _real(found: dict[str, Result]) -> list[str]:
    """The models that were trained on real data, by translator."""
    groups: dict[str, list[Result]] = {}
    for model in declared.models(declared.REAL).values():
        if model.name in found:
            groups.setdefault(_translator(model, found[model.name]), []).append(found[model.name])
    rows = []
    for translator, group in groups.items():
        translated, refused = len(_values(group, "verdict")), len(_values(group, "refused"))
        fresh_rows, wrong = sum(_values(group, "rows")), sum(_values(group, "wrong"))
        rows.append((translator, translated, refused, f"{fresh_rows:,}", wrong, _state(group)))
    table = _table(("translator", "translated", "refused", "fresh rows", "different answers", "state"), rows)
    return ["Typical models on real data, compared on fresh rows that the gate never saw:", "", *table]


def _translator(model: declared.Model, result: Result) -> str:
    if reference := result.get("environments", {}).get("translator"):
        return f"`{reference.partition('@')[0]}`"
    return _POSSIBLE_TRANSLATORS.get(model.environment, f"`{model.environment}`")


def _pretrained(found: dict[str, Result]) -> list[str]:
    rows = []
    for name, model in pretrained.MODELS.items():
        if result := found.get(name):
            cells = [result.get(key) or "" for key in ("task", "tokens", "rows")]
            largest = f"{result['max_difference']:.0e}" if "max_difference" in result else ""
            rows.append((model.repository, *cells, largest, _state([result])))
    table = _table(("model", "task", "tested tokens", "fresh rows", "largest difference", "state"), rows)
    return ["Pretrained models, run on fresh files and compared with their own libraries:", "", *table]


def _state(group: list[Result]) -> str:
    """`current`, `stale` or `3 stale`, after the number of failures if there are any."""
    stale = sum(map(_is_stale, group))
    if stale == len(group):
        age = "stale"
    elif stale:
        age = f"{stale} stale"
    else:
        age = "current"
    failed = len(_values(group, "failed"))
    return f"**{failed} failed**, {age}" if failed else age


def _is_stale(result: Result) -> bool:
    """Whether the environments that measured a model are unknown, or differ from this checkout's."""
    references = result.get("environments", {}).values()
    return not references or not all(map(_is_current, references))


@functools.cache
def _is_current(reference: str) -> bool:
    try:
        return environment.resolve_environment(reference) == reference
    except NotFound:
        return False


def _is_expected_refusal(result: Result) -> bool:
    return "refused" in result and "failed" not in result


def _values(group: list[Result], key: str) -> list[Any]:
    """The values of the results that have one. A failed test leaves only those that it reached."""
    return [result[key] for result in group if key in result]


def _table(titles: tuple[str, ...], rows: Iterable[tuple[object, ...]]) -> list[str]:
    rule = ("---",) * len(titles)
    return [f"| {' | '.join(map(str, cells))} |" for cells in (titles, rule, *rows)]

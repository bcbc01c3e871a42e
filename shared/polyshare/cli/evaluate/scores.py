"""Prints one evaluation with its scores and details, for the commands `evaluate` and `evaluations`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from polyshare.cli.evaluate.scorer import describe
from polyshare.cli.output import echo, fields, following, heading, style, table, warn
from polyshare.core.api import Against, Evaluation, Group, Score, Scoring
from polyshare.core.domain.scores import METRICS, show_score

HIDDEN_MODEL = "(a model that you can't read)"
_REVOKED = {"evaluation": "REVOKED", "source": "its model was made from a REVOKED asset"}
_PREVIOUS = "PREVIOUS VALUE"
_WIDEST_BAR = 40  # characters
_MOST_CLASSES = 12  # a larger confusion matrix doesn't fit a terminal


def print_evaluation(found: Evaluation) -> None:
    for part in found.revoked:
        echo(style(_REVOKED.get(part, f"its {part} is REVOKED"), fg="red", bold=True))
    rows = None if found.rows is None else f"{found.rows:,}"
    fields(
        [
            ("evaluation", found.id),
            ("model", model_of(found)),
            ("dataset", found.dataset),
            ("scoring program", describe(found.scorer) if found.scorer else None),
            ("labels", found.target or None),
            ("rows", rows),
            ("read with", ", ".join(f"{name}={value}" for name, value in found.reading.items()) or None),
            ("positive class", found.positive),
            ("state", None if found.scores else found.state),
        ]
    )
    if found.error:
        echo(f"{style('failed', fg='red', bold=True)}: {found.error}")
    if found.scores:
        echo()
        _print_scores(found)
    if found.against:
        _print_against(model_of(found), found.against)
    if found.classes:
        _print_classes(found.classes)
    if found.details:
        _print_details(found.details, list(found.scores))
    for warning in found.warnings:
        warn(warning)
    if not found.finished:
        following(f"polyshare evaluations {found.id}")
    elif found.scores:
        following(f"polyshare leaderboard {found.dataset}")


def model_of(found: Evaluation) -> str:
    name = found.model or found.translation or HIDDEN_MODEL
    return f"{name} ({found.reduced_to})" if found.reduced_to else name


def value_of(score: Score | None) -> str:
    return "–" if score is None else show_score(score.value)


def interval(score: Score) -> str:
    if score.low is None or score.high is None:
        return ""
    return f"{show_score(score.low)} to {show_score(score.high)}"


def _print_scores(found: Evaluation) -> None:
    if found.rounded or found.scorer:
        table(["METRIC", "SCORE"], [(metric, show_score(score.value)) for metric, score in found.scores.items()])
        if found.rounded:
            echo("The scores are rounded, because you can't read the dataset.")
        return
    references = _references(list(found.scores.values()))
    rows = [(metric, *_cells(score, references)) for metric, score in found.scores.items()]
    table(["METRIC", "SCORE", "95% INTERVAL", *references], rows)


def _print_against(model: str, against: Against) -> None:
    heading(f"on the {against.rows:,} rows that neither model was trained on")
    rows = [(metric, *map(show_score, values)) for metric, values in against.scores.items() if metric in METRICS]
    if rows:
        table(["METRIC", model, against.model or HIDDEN_MODEL], rows)
    else:
        echo("These are too few for a comparison.")


def _references(scores: Sequence[Score]) -> list[str]:
    """The column titles for the scores of trivial models: the baseline and, if it was scored, the previous value."""
    return ["BASELINE", _PREVIOUS] if any(score.previous is not None for score in scores) else ["BASELINE"]


def _cells(score: Score, references: Sequence[str]) -> list[str]:
    cells = [show_score(score.value), interval(score), show_score(score.baseline)]
    if _PREVIOUS in references:
        cells.append("" if score.previous is None else show_score(score.previous))
    return cells


def _print_classes(classes: Sequence[Group]) -> None:
    shown = list(classes)
    if len(classes) > _MOST_CLASSES:
        shown = sorted(classes, key=lambda one: one.scores["recall"].value)[:_MOST_CLASSES]
    heading("by class" if len(shown) == len(classes) else "the classes with the lowest recall; --json has the others")
    rows = []
    for one in shown:
        recall, precision = one.scores["recall"], one.scores["precision"]
        rows.append(
            (one.name, f"{one.rows:,}", value_of(recall), interval(recall), value_of(precision), interval(precision))
        )
    table(["CLASS", "ROWS", "recall", "95% INTERVAL", "precision", "95% INTERVAL"], rows)


def _print_details(details: Scoring, metrics: Sequence[str]) -> None:
    if "confusion" in details.counts:
        _print_confusion(details.counts)
    if "residuals" in details.counts:
        _print_residuals(details.counts)
    if details.targets:
        heading("by target; the scores above are their means")
        _print_parts("TARGET", details.targets, metrics)
    if details.groups:
        heading(f"by {details.by}")
        _print_parts("GROUP", details.groups, metrics)
    if details.notices:
        echo()
    for notice in details.notices:
        echo(f"{style('notice', dim=True)}: {notice}")


def _print_confusion(counts: Mapping[str, Any]) -> None:
    classes = [str(name)[:20] for name in counts["classes"]]
    if len(classes) > _MOST_CLASSES:
        echo(f"The confusion matrix of {len(classes)} classes is on the web page, and in --json.")
        return
    heading("rows by true class (left) and predicted class (top)")
    table(["", *classes], [(name, *row) for name, row in zip(classes, counts["confusion"], strict=True)])


def _print_residuals(counts: Mapping[str, Any]) -> None:
    heading("true minus predicted value")
    edges, highest = counts["edges"], max(counts["residuals"]) or 1
    rows = [
        (f"{show_score(edges[at])} to {show_score(edges[at + 1])}", count, "#" * round(_WIDEST_BAR * count / highest))
        for at, count in enumerate(counts["residuals"])
        if count
    ]
    table(["RESIDUAL", "ROWS", ""], rows)


def _print_parts(title: str, parts: Sequence[Group], metrics: Sequence[str]) -> None:
    main, *others = metrics
    references = _references([part.scores[main] for part in parts])
    rows = []
    for part in parts:
        more = [value_of(part.scores.get(metric)) for metric in others]
        rows.append((part.name or "(empty)", f"{part.rows:,}", *_cells(part.scores[main], references), *more))
    table([title, "ROWS", main, "95% INTERVAL", *references, *others], rows)

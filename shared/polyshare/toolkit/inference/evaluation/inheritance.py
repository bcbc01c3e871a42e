"""Reads a dataset with the parameters of a model's training, and notes those that changed what is scored.

With such a parameter, a model chooses its own rows or labels. Leaderboards and requirements must know that. A *blind*
evaluation, which scores a model on data that a partner has granted, doesn't apply these parameters.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np

from polyshare.toolkit.data.cells import numbers
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed, counted
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

_OF_FILES = ("sheet", "separator", "skip", "header")
_OF_LABELS = ("missing", "numbers", "categories", "decimal")
_COMPARED_ROWS = 20  # of a text file, whose first part can have any length

FirstPart = Callable[[Options], Table]  # raises Unreadable
ReadLabels = Callable[[Options, ReadingReport], Labels]


class Inheritance:
    """Decides which parameters of the training apply. A parameter of the request replaces that of the training.

    `model` has the options with which the model parses files. The attribute `options` has these without the training's
    parameters that can select rows or change labels. `decisive` collects the parameters that were applied and had such
    an effect.
    """

    def __init__(self, model: Options, request: ScoringRequest, report: ReadingReport) -> None:
        self._report, self._is_blind = report, request.blind
        recorded = (request.rules.get("reading") or {}).get("parameters", {})
        self._offered = {name: value for name, value in recorded.items() if name not in request.parameters}
        stated = Options.of(request.reading)
        self.options = stated if request.blind else _with_fields(model, stated, (*_OF_FILES, *_OF_LABELS))
        self.decisive: dict[str, str] = {}

    def options_of_file(self, file: str, first_part: FirstPart, fits: Callable[[Table], bool]) -> Options:
        """The options with the training's sheet and layout, if the file `fits` the model when it is read with them."""
        layout = self._among(_OF_FILES)
        if not layout or self._is_blind:
            return self.options
        as_trained = self._with(layout)
        inherited, detected = _attempt(first_part, as_trained), _attempt(first_part, self.options)
        if inherited is not None and detected is not None and _are_same(inherited, detected):
            return self.options
        if inherited is None or not fits(inherited):
            tell = self._report.warn if "sheet" in layout else self._report.notice
            tell(f"the training's {_as_flags(layout)} doesn't fit {file}, and is not applied")
            return self.options
        self._report.notice(f"{file} is read as in the training, with {_as_flags(layout)}")
        self.decisive |= layout
        return as_trained

    def of_features(self, tables: Sequence[Table]) -> dict[str, str]:
        """The parameters that the features of these files need, beyond those that every prediction inherits."""
        return {name: value for name, value in self._of_cells(tables).items() if name == "decimal"}

    def labels(self, tables: Sequence[Table], read: ReadLabels) -> Labels:
        """Read the labels in these tables with `read`, and report the training's parameters that change them."""
        offered = self._of_cells(tables)
        if not offered:
            return read(self.options, self._report)
        found = read(self.options if self._is_blind else self._with(offered), self._report)
        if self._is_blind:
            with suppress(Unreadable):  # the model must not make the evaluation fail by the labels' content
                self._warn_of_ignored(offered, found, read)
        else:
            self._note_decisive(offered, found, read)
        return found

    def _note_decisive(self, offered: dict[str, str], found: Labels, read: ReadLabels) -> None:
        plain = read(self.options, ReadingReport())
        if _have_same_values(found, plain):
            return
        decisive = self._decisive_among(offered, plain, read)
        self.decisive |= decisive
        effect = "which changes them"
        if left_out := int(np.sum(plain.is_present & ~found.is_present)):
            effect = f"which leaves out {counted(left_out, 'row')}"
        self._report.notice(
            f"the labels in {found.origin} are read as in the training, with {_as_flags(decisive)}, {effect}"
        )

    def _warn_of_ignored(self, offered: dict[str, str], plain: Labels, read: ReadLabels) -> None:
        if not _have_same_values(read(self._with(offered), ReadingReport()), plain):
            flags = _as_flags(self._decisive_among(offered, plain, read))
            self._report.warn(
                f"the model was trained with {flags}, which would change the scored labels. A partner's model can't "
                "choose its rows, so this is not applied. If it is right for your data, share them with it again"
            )

    def _decisive_among(self, offered: dict[str, str], plain: Labels, read: ReadLabels) -> dict[str, str]:
        """The parameters that each change the `plain` labels on their own; all of `offered` if no single one does."""
        found = {}
        for name, value in offered.items():
            if not _have_same_values(read(self._with({name: value}), ReadingReport()), plain):
                found[name] = value
        return found or offered

    def _of_cells(self, tables: Sequence[Table]) -> dict[str, str]:
        """The training's parameters for parsing labels. Its decimal mark is left out if the tables show their own."""
        offered = self._among(_OF_LABELS)
        if any(map(numbers.decimal_mark, tables)):
            offered.pop("decimal", None)
        return offered

    def _among(self, names: Sequence[str]) -> dict[str, str]:
        return {name: self._offered[name] for name in names if name in self._offered}

    def _with(self, parameters: Mapping[str, str]) -> Options:
        return _with_fields(self.options, Options.of(parameters), list(parameters))


def _with_fields(options: Options, other: Options, names: Sequence[str]) -> Options:
    return replace(options, **{name: getattr(other, name) for name in names})


def _attempt(first_part: FirstPart, options: Options) -> Table | None:
    try:
        return first_part(options)
    except Unreadable:
        return None


def _are_same(one: Table, other: Table) -> bool:
    if one.separator:
        one, other = one.head(_COMPARED_ROWS), other.head(_COMPARED_ROWS)
    return one.columns == other.columns and np.array_equal(one.lines, other.lines)


def _have_same_values(one: Labels, other: Labels) -> bool:
    has_same_rows = np.array_equal(one.is_present, other.is_present)
    return has_same_rows and np.array_equal(one.values, other.values, equal_nan=True)


def _as_flags(parameters: Mapping[str, str]) -> str:
    return " ".join(f"--param {name}={as_typed(value)}" for name, value in parameters.items())

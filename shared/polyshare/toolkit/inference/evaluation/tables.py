"""Loads the labelled tables of an evaluation, and passes their rows to the predictor without the labels.

The first pass over the files reads the labels, the groups and the times. The second pass runs the model. A *window* is
a run of consecutive rows that a model of time series takes as one input.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
import pyarrow as pa

from polyshare.toolkit.data import encoding, layout, totals
from polyshare.toolkit.data.files import hidden_rows, parts
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import BEGINNING, Source
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed, listed
from polyshare.toolkit.data.table import Cells, Table, texts
from polyshare.toolkit.data.training import codes, target_column
from polyshare.toolkit.data.windows import WindowRule
from polyshare.toolkit.inference.evaluation import labels, windows
from polyshare.toolkit.inference.evaluation.failure import Failure, reported_as
from polyshare.toolkit.inference.evaluation.features import FeatureReader
from polyshare.toolkit.inference.evaluation.inheritance import Inheritance
from polyshare.toolkit.inference.evaluation.labels import Labels
from polyshare.toolkit.inference.evaluation.request import ScoringRequest, items_of
from polyshare.toolkit.inference.evaluation.rows import SPLITS, LabelledRows, Piece
from polyshare.toolkit.inference.evaluation.series import SeriesColumns
from polyshare.toolkit.inference.predictor import Predictor

_KEPT_BYTES = 256 * 1024**2  # of cells that stay in memory for the second pass; further files are read again


@dataclass(frozen=True)
class _File:
    """A file that has labels, after the first pass."""

    source: Source
    options: Options
    columns: dict[str, Table]  # the labels, the groups and the time: a table of one column for each wanted name
    parts: list[Table] | None  # the file's rows, if they fit in memory until the second pass
    ends: np.ndarray | None = None  # the last row of each window, if the `columns` have a row for each window


class EvaluationTables:
    """Reads the tables of a dataset for one model. All methods raise Failure or Unreadable."""

    def __init__(self, predictor: Predictor, request: ScoringRequest, report: ReadingReport) -> None:
        self._predictor, self._request, self._report = predictor, request, report
        self._model = predictor.reader(ReadingReport(), request.reading)
        self._inheritance = Inheritance(self._model.options, request, report)
        self._options = self._inheritance.options
        self._features = FeatureReader(predictor, self._model, request)
        self._series = SeriesColumns.of(request, predictor.columns)
        self._stated_keys = {name: value for name in ("time", "group") if (value := request.parameters.get(name))}
        self._window = WindowRule.of(request.rules, Options.of(request.reading | self._stated_keys))
        self._targets = [] if self._options.target is None else [self._options.target]
        self._trained: list[str] = []  # the columns of the training data, if they locate the target
        if not request.blind and self._model.encoding:
            self._trained = self._model.conversion.trained_columns()
        own = request.model_targets if self._model.target is None else [self._model.target]
        self._is_model_target = bool(own) and not self._targets and not request.blind
        if self._is_model_target:
            self._targets = own
        self._expected = self._expected_header()
        self._first: Table | None = None  # the beginning of the first file that has labels
        self._unlabelled: dict[Source, Table] = {}
        self._bytes_read = 0

    def read(self, splits: layout.Splits, everything: Sequence[Source]) -> LabelledRows:
        """The rows of the first of SPLITS that has labels."""
        if not self._targets:
            self._targets = [self._guess(splits, everything)]
        elif "target" in self._request.parameters:
            self._targets = self._stated_targets(splits)
            self._expected = self._expected_header()
        files = self._first_labelled(splits)
        split_of = {source: split for split, found in splits.items() for source in found}
        for source, table in self._unlabelled.items():
            # A file of rows to predict has fewer columns. Any other file may have the labels under another name.
            are_to_predict = self._first is not None and len(table.columns) < len(self._first.columns)
            is_set_apart = split_of[source] != split_of[files[0].source]
            tell = self._report.warn if are_to_predict and is_set_apart else self._report.omit
            tell(f"{table.file} has no column {self._targets[0]!r}, so its rows are not scored")
        targets = self._targets
        if self._window:
            files = self._by_window(files, self._window)
            targets = list(windows.labels_of(targets, self._window))
        found = labels.of_common_rows([self._labels(files, target) for target in targets])
        is_scored = found[0].is_present
        return LabelledRows(
            found,
            lambda: self._answer(files, is_scored),
            [file.source.name for file in files],
            target=", ".join(one.name for one in found),
            groups=self._groups(files, is_scored),
            inherited=self._inheritance.decisive,
            previous=self._previous(files, found[0]),
        )

    def _by_window(self, files: Sequence[_File], window: WindowRule) -> list[_File]:
        needed = f"the model needs {window.rows + max(window.ahead):,} consecutive rows for an answer with its label"
        found = []
        for file in files:
            paired = windows.Paired.of(file.columns, self._targets, window, self._model.options)
            if len(paired.ends):
                found.append(replace(file, columns=paired.columns, ends=paired.ends))
            else:
                self._report.omit(f"{file.source.name} is not scored: {needed}")
        if not found:
            raise Failure("rows", f"no series is long enough: {needed}")
        return found

    def _previous(self, files: Sequence[_File], scored: Labels) -> np.ndarray | None:
        if self._window and max(self._window.ahead) > 1:  # the previous label would lie in the future too
            return None
        wanted = [*self._series.columns, *self._series.features]
        shared = [name for name in wanted if all(name in file.columns for file in files)]
        series = {name: [file.columns[name].renamed([name]) for file in files] for name in shared}
        return self._series.previous_rows(series, scored, self._model.options, self._report)

    def _labels(self, files: Sequence[_File], target: str) -> Labels:
        (name,) = files[0].columns[target].columns
        classes = [] if self._request.blind else list(map(str, self._predictor.classes))
        tables = [file.columns[target].renamed([name]) for file in files]
        found = self._inheritance.labels(tables, partial(Labels.read, tables, f"column {name!r}", classes=classes))
        if len(found) and not self._predictor.classes:  # a label that is no class gets another warning
            options = self._options if self._request.blind else self._model.options
            codes.check_unstated({name: found.values}, options, {name: found.written})
        return found

    def _groups(self, files: Sequence[_File], is_scored: np.ndarray) -> Cells | None:
        if (by := self._request.by) is None:
            return None
        return _joined([texts(_cells(file.columns[by])) for file in files]).filter(is_scored)

    def _stated_targets(self, splits: layout.Splits) -> list[str]:
        """The parameter `target` is a list of columns, unless a column has this whole name."""
        (stated,) = self._targets
        if "," not in stated:
            return [stated]
        sources = next(splits[split] for split in SPLITS if splits.get(split))
        with suppress(Unreadable):  # the file can need the layout of the training
            if self._first_part(min(sources, key=layout.rank_table), self._options).find(stated):
                return [stated]
        return list(dict.fromkeys(items_of(stated)))

    def _expected_header(self) -> Expected:
        if self._trained:
            return replace(self._model.expected(), texts=False, every_row=False)
        # If a cell equals the target's name, the parser takes that row for the header. So a blind evaluation, in which
        # the model must not influence the rows, expects no names.
        if self._request.blind:
            return Expected()
        return Expected(names=[name for name in self._targets if name and not name.isdecimal()])

    def _parts(self, source: Source, options: Options, report: ReadingReport) -> Iterator[Table]:
        stated = Options.of(self._request.reading)  # the rows must not depend on the parameters of the model's training
        for part in parts.read(source, options, report, self._expected):
            hidden_rows.check_stated(part, stated)
            yield totals.without_totals(part, stated, report)

    def _first_part(self, source: Source, options: Options) -> Table:
        return next(parts.read(source, options, ReadingReport(), self._expected, BEGINNING))

    def _fits_training(self, part: Table) -> bool:
        """Whether a table has the labels, and a header only if the training data had one."""
        if part.has_header != self._model.had_header:
            return False
        try:
            if self._located(part, ReadingReport())[1] is None:
                return False
            if not part.has_header:  # header=false makes a header the first row
                self._model.conversion.whole(self._inputs(part.head(1)), ReadingReport())
        except Unreadable:
            return False
        return True

    def _guess(self, splits: layout.Splits, everything: Sequence[Source]) -> str:
        """The column that the trainers would choose."""
        sources = splits.get("train") or next(iter(splits.values()))
        table = self._first_part(min(sources, key=layout.rank_table), self._options)
        tests = [self._first_part(source, self._options) for source in splits.get("test", [])[:1]]
        dropped = set(map(table.need, self._options.drop))
        usable = [name for name in table.columns if name not in dropped]
        name, reason = target_column.choose(table, usable, tests, everything, self._options)
        self._report.warn(f"the labels are taken from column {name!r}, {reason} (--param target={as_typed(name)})")
        return name

    def _first_labelled(self, splits: layout.Splits) -> list[_File]:
        best_rank = min(layout.rank_table(source) for sources in splits.values() for source in sources)
        for split in SPLITS:
            if files := self._labelled(splits.get(split, []), best_rank):
                return files
        raise self._no_labels()

    def _labelled(self, sources: Sequence[Source], best_rank: int) -> list[_File]:
        """Read the files. Those of a less likely format are optional: beside CSV files, a .txt file can be anything."""
        found = []
        for source in sorted(sources, key=layout.rank_table):
            is_required = layout.rank_table(source) == best_rank
            try:
                file = self._first_pass(source, is_required=is_required)
            except Unreadable as error:
                if is_required:
                    raise
                tell = self._report.omit if layout.rank_table(source) < layout.DOUBTFUL_RANK else self._report.warn
                tell(f"a file is not used: {error}")
            else:
                if file is not None:
                    found.append(file)
        return found

    def _first_pass(self, source: Source, *, is_required: bool) -> _File | None:
        """The labels, the groups and the times of a file; None if it has no labels."""
        notes = ReadingReport()  # kept only if the file is used
        pieces: list[dict[str, Table]] = []
        kept: list[Table] = []
        options = self._inheritance.options_of_file(source.name, partial(self._first_part, source), self._fits_training)
        for part in self._parts(source, options, notes):
            table, name = self._located(part, notes)
            if name is None and pieces:
                raise Unreadable(f"the rows from {table.where(0)} on have no column {self._targets[0]!r}: add it")
            if name is None:
                if is_required or layout.rank_table(source) < layout.DOUBTFUL_RANK:
                    self._unlabelled[source] = table.head(0)
                return None
            if self._first is None:
                self._first = table.head(0)
            if not is_required and not pieces and len(table.columns) != len(self._first.columns):
                raise Unreadable(f"{table.file} has other columns than {self._first.file}")
            targets = self._label_columns(table, name)
            self._features.check(table, targets.values())
            own_names = self._key_columns(table) | targets
            pieces.append({wanted: _only(table, own) for wanted, own in own_names.items()})
            self._bytes_read += sum(cells.nbytes for cells in part.columns.values())
            if self._bytes_read <= _KEPT_BYTES:
                kept.append(part)
        self._report.lines |= notes.lines
        shared = [name for name in pieces[0] if all(name in piece for piece in pieces)]
        columns = {name: _as_one([piece[name] for piece in pieces]) for name in shared}
        return _File(source, options, columns, kept if len(kept) == len(pieces) else None)

    def _label_columns(self, table: Table, first: str | None) -> dict[str, str]:
        """The table's own name for each target. `_located` has found the first."""
        advice = ". Name the columns of the labels with --param target=A,B"
        others = {name: table.need(name, advice) for name in self._targets[1:]}
        return {self._targets[0]: first or table.need(self._targets[0], advice), **others}

    def _key_columns(self, table: Table) -> dict[str, str]:
        """The table's own names for the columns of the groups and the time. Those of the training are optional."""
        optional = [*self._series.columns, *(self._window.time if self._window else ())]
        optional += self._series.possible_keys(table, self._model.options)
        found = {name: own for name in optional if (own := table.find(name))}
        found |= {name: table.need(name, ". Choose one of them for the parameter") for name in self._series.stated}
        if (by := self._request.by) is not None:
            found[by] = table.need(by, ". Choose one of them for --by")
        return found

    def _located(self, table: Table, report: ReadingReport) -> tuple[Table, str | None]:
        """The table, and the name of its column for the first target, or None if it has no such column.

        A table without a header gets the column names of the first file or of the training, if these fit.
        """
        target = self._targets[0]
        if table.has_header and (name := table.find(target)):
            return table, name
        if not table.has_header and self._first is not None and self._first.has_header:
            table = _by_position(table, list(self._first.columns), target, report)
        elif not table.has_header:
            table = _by_position(table, self._trained, target, report)
        elif _by_position(table, self._trained, target, report) is not table:  # the training data had no header
            return table, list(table.columns)[list(map(key, self._trained)).index(key(target))]
        if self._is_model_target and not table.has_header and self._trained:
            return table, None  # in a table of another width, the target's position means nothing
        return table, table.find(target)

    def _no_labels(self) -> Failure:
        target = self._targets[0]
        if not self._unlabelled:
            return Failure("labels", f"no table has a column {target!r}: name one with --param target=COLUMN")
        table = next(iter(self._unlabelled.values()))
        purpose = ", which the model was trained to predict" if self._is_model_target else ""
        return Failure(
            "labels",
            f"{table.file} has no column {target!r}{purpose}; it has {listed(table.columns, 20)}. "
            "Name the column of the labels with --param target=COLUMN",
        )

    def _answer(self, files: Sequence[_File], is_present: np.ndarray) -> Iterator[Piece]:
        """Run the model on the labelled rows of the files. This is the second pass."""
        inherited = self._inheritance.of_features([file.columns[self._targets[0]] for file in files])
        parameters = inherited | self._request.of_predictor
        start = 0
        for file in files:
            own_parts = file.parts or self._parts(file.source, file.options, ReadingReport())
            if file.ends is not None:
                ends = file.ends[is_present[start : start + len(file.ends)]]
                start += len(file.ends)
                yield from self._answer_windows(own_parts, ends, parameters)
                continue
            for part in own_parts:
                unlabelled = np.flatnonzero(~is_present[start : start + len(part)])
                start += len(part)
                if len(unlabelled) == len(part):
                    continue
                with reported_as("data"):
                    features = self._inputs(part).without(unlabelled)
                batches = self._predictor.stream_table(features, self._report, parameters)
                yield len(features), [batch.outputs for batch in batches]

    def _answer_windows(self, tables: Iterable[Table], ends: np.ndarray, parameters: dict[str, str]) -> Iterator[Piece]:
        """Run the model, and yield its answers to the windows whose last rows are at the positions `ends`.

        The tables keep their labels: `FeatureReader.check` has decided whether the model may take them.
        """
        if len(ends):
            named = (self._located(table, ReadingReport())[0] for table in tables)
            batches = self._predictor.stream_parts(named, self._report, parameters | self._stated_keys)
            yield from windows.scored(batches, ends)

    def _inputs(self, part: Table) -> Table:
        table, label = self._located(part, ReadingReport())
        labelled, keys = self._label_columns(table, label), self._key_columns(table)
        return self._features.of(table, labelled.values(), list(keys.values()))


def _by_position(table: Table, names: Sequence[str], target: str, report: ReadingReport) -> Table:
    """The table with `names` as its header, if they include the target and fit its columns by position.

    Otherwise, the table is returned unchanged.
    """
    if key(target) in map(key, names):
        with suppress(Unreadable):  # it has another width
            if (named := encoding.by_position(table, [names], report)) is not table:
                return replace(named, has_header=True)
    return table


def _only(table: Table, name: str) -> Table:
    return replace(table, columns={name: table.columns[name]}, originals={}, conventions=None)


def _cells(table: Table) -> Cells:
    (cells,) = table.columns.values()
    return cells


def _as_one(tables: Sequence[Table]) -> Table:
    """The parts of a table of one column, joined."""
    (name,) = tables[0].columns
    cells = _joined([column for table in tables for column in table.columns.values()])
    return replace(tables[0], columns={name: cells}, lines=np.concatenate([table.lines for table in tables]))


def _joined(columns: Sequence[Cells]) -> Cells:
    if len({cells.type for cells in columns}) > 1:
        columns = list(map(texts, columns))
    return pa.chunked_array([chunk for cells in columns for chunk in cells.chunks], columns[0].type)

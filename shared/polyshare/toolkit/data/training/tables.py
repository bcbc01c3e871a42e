"""Loads the tables of a dataset for a training, with the same columns in every file and with their labels."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from polyshare.toolkit.data import encoding, layout, totals
from polyshare.toolkit.data.cells import moments
from polyshare.toolkit.data.cells.prose import SparseWeights
from polyshare.toolkit.data.decisions import Decisions
from polyshare.toolkit.data.encoding import Encoding, Feature
from polyshare.toolkit.data.files import formats, header, hidden_rows, unit_rows
from polyshare.toolkit.data.files.header import Expected
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Topic, Unreadable, as_typed, listed
from polyshare.toolkit.data.rules import ReadingRules
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import (
    identifiers,
    inference,
    keys,
    ranges,
    spellings,
    target_column,
    time_column,
    vocabulary,
)
from polyshare.toolkit.data.training.splitting import Chooser
from polyshare.toolkit.data.training.target import TargetColumn, has_classes


@dataclass(frozen=True)
class _File:
    """A table that was read. A problem in a `required` one is an error; others are left out with a notice."""

    table: Table
    required: bool


@dataclass(frozen=True)
class Features:
    """The encoded tables. By split, `x` has the features of `encoding` before the first word, and `words` the rest."""

    encoding: Encoding
    x: dict[str, np.ndarray]
    words: dict[str, SparseWeights]


class Tables:
    """Reads the tables of all splits and chooses the target. Raises Unreadable.

    The training tables define `columns`, `has_header` and `spellings`. `reason` says why the target is that column.
    By split, `tables` has the labelled rows of each file, and `labels` has their labels in the same order.
    `chooser` chooses how the training rows are validated.
    """

    def __init__(
        self,
        splits: layout.Splits,
        everything: Sequence[Source],
        options: Options,
        report: ReadingReport,
        base: ReadingRules,
    ) -> None:
        self.options, self.report = options, report
        self.tables: dict[str, list[Table]] = {}
        self.labels: dict[str, list[np.ndarray]] = {}
        self._best_rank = min(map(layout.rank_table, splits["train"]))

        training = self._read_training(splits["train"])
        first = training[0]
        self.columns, self.has_header = list(first.columns), first.has_header
        self.spellings = spellings.record(first, options, base)
        self.options = replace(options, trained=Decisions.of(self.spellings))
        for table in training[1:]:
            unit_rows.compare(table.file, table.below_header, self.options.trained.below_header, {}, options)
        dropped = self._dropped_columns(first)
        usable = [name for name in self.columns if name not in dropped]
        held_out = {split: self._read_held_out(files) for split, files in splits.items() if split != "train"}

        tests = held_out.get("test", [])
        name, self.reason = target_column.choose(first, usable, tests, everything, self.options)
        self.target = TargetColumn.infer(training, name, self.options, report)
        if self.target.unit:
            self.spellings["target_unit"] = self.target.unit
        if dropped:
            report.add(Topic.LEFT_OUT, f"column {listed(map(repr, sorted(dropped)))}, as the parameter drop says")

        for table in training:
            self._add("train", table)
        for split, tables in held_out.items():
            for table in tables:
                self._add(split, self._with_training_names(table))

        self.chooser = Chooser(self.tables, [one for one in self.columns if one != name], self.options, report)
        self._features = self._without_group([one for one in usable if one != name])

    def encode(self, *, fill: bool, like: Encoding | None, sparse: bool) -> Features:
        """Encode all tables, with a base model's features `like`, or else with inferred ones.

        `fill` replaces missing numbers by the median. `sparse` allows more words.
        """
        x = {}
        if like:
            self._report_ignored(like)
            plain = [one for one in like if "word" not in one]
            words = [one for one in like if "word" in one]
        else:
            plain, words, x["train"] = self._infer(fill=fill, sparse=sparse)
        self._check_unit_rows(plain)
        weights = {}
        for split, tables in self.tables.items():
            self._need_columns(tables, plain + words)
            if split not in x:
                used = [self._with_offsets_of(tables, feature) for feature in plain]
                x[split] = inference.joined([encoding.apply(used, one, self.options, self.report) for one in tables])
            ends = np.cumsum([len(table) for table in tables])
            for table, rows in zip(tables, np.split(x[split], ends[:-1]), strict=True):
                self._check_values(table, rows, plain, fill=fill)
            if words:
                weights[split] = vocabulary.weights(tables, words, self.report)
        return Features(ranges.with_bounds(plain, x["train"]) + words, x, weights)

    def _check_unit_rows(self, features: Encoding) -> None:
        """Refuse a file whose row of units contradicts the units in the cells of the training."""
        expected = {feature["column"]: feature["unit"] for feature in features if feature.get("unit")}
        if self.target.unit:
            expected[self.target.name] = self.target.unit
        for tables in self.tables.values():
            for table in tables:
                unit_rows.compare(table.file, table.below_header, (), expected, self.options)

    def _with_offsets_of(self, tables: list[Table], feature: Feature) -> Feature:
        """The feature for tables that can have further offsets than the training rows, such as a test file."""
        if len(feature.get("offsets", ())) < 2:
            return feature
        name, offsets = feature["column"], set(feature["offsets"])
        for table in tables:
            offsets |= moments.offsets_of(table, table.need(name), feature.get("order"), self.options)
        if further := sorted(offsets - set(feature["offsets"])):
            self.report.warn(
                f"column {name!r} of {listed((table.file for table in tables), 3)} has times with {listed(further)}, "
                "which the model doesn't record. They count as written here, and predictions refuse them"
            )
        return {**feature, "offsets": sorted(offsets)}

    def _infer(self, *, fill: bool, sparse: bool) -> tuple[Encoding, Encoding, np.ndarray]:
        """The features other than words, the words, and the training rows without the words."""
        tables = self.tables["train"]
        texts = [name for name in self._features if vocabulary.is_free_text(tables, name, self.options)]
        others = [name for name in self._features if name not in texts]
        unwanted = partial(self._identifiers, has_texts=bool(texts))
        plain, x = inference.infer(tables, others, self.options, self.report, unwanted, fill=fill)
        words = vocabulary.infer(tables, texts, self.report, sparse=sparse)
        if not plain and not words:
            reasons = self.report.texts(Topic.LEFT_OUT)
            why = f"left out: {'; '.join(reasons[-5:])}"
            raise Unreadable(f"no column of {tables[0].file} can be used as a feature; {why}")
        return plain, words, x

    def _identifiers(self, found: Encoding, values: dict[str, list[np.ndarray]], *, has_texts: bool) -> set[str]:
        """The columns of numbers that only identify rows. A table's only possible feature is never one of them."""
        if len(self._features) == 1:
            return set()
        tables, used = self.tables["train"], set(encoding.columns_of(found))
        stated = set(map(tables[0].find, self.options.numbers))
        values = {name: columns for name, columns in values.items() if name in used and name not in stated}
        named = {name for name, columns in values.items() if identifiers.is_named(tables[0], name, columns)}
        counters = {name for name, columns in values.items() if name not in named and self._is_counter(name, columns)}
        has_other_features = has_texts or bool(used - named - counters)
        left_out = (named | counters) if has_other_features else named
        for name in sorted(left_out):
            advice = f"to keep it, use --param numbers={as_typed(name)}"
            self.report.add(Topic.LEFT_OUT, f"column {name!r} is a row number or an identifier ({advice})")
        return left_out

    def _is_counter(self, name: str, columns: list[np.ndarray]) -> bool:
        """Whether a column counts the rows, and is neither their time nor a quantity that the target follows."""
        if not identifiers.counts(columns):
            return False
        if time_column.has_time_name(name) or name == self.tables["train"][0].find(self.options.time or ""):
            return False
        labels = inference.joined(self.labels["train"])
        if not has_classes(labels) and identifiers.has_trend(columns, labels):
            advice = f"--param drop={as_typed(name)}"
            self.report.warn(f"column {name!r} counts the rows, and is used as a feature ({advice})")
            return False
        return True

    def _without_group(self, names: list[str]) -> list[str]:
        """The names without the column of groups, which is no feature: the model is validated on unknown groups."""
        group = self.chooser.group
        is_wanted = group in map(self.tables["train"][0].find, (*self.options.numbers, *self.options.categories))
        if group is None or group not in names or is_wanted or len(names) == 1:
            return names
        advice = f"--param categories={as_typed(group)}"
        if len(keys.first_numbers(self.tables["train"][0], group, self.options)):
            advice += f" or numbers={as_typed(group)}"
        self.report.add(Topic.LEFT_OUT, f"column {group!r} identifies groups of rows ({advice})")
        return [name for name in names if name != group]

    def _read_training(self, sources: Sequence[Source]) -> list[Table]:
        """The training tables, all with the same columns in the same order."""
        target = self.options.target
        expected = Expected()
        if target and not target.isdecimal():
            expected = Expected(names=[target])
        files = self._read(sources, expected)
        self._check_header([file.table for file in files if file.required])
        if target and any(file.table.find(target) for file in files):
            files = [file for file in files if file.table.find(target) or not file.table.has_header]
        tables = self._same_columns(files)
        if len(tables[0].columns) == 1:
            raise Unreadable(f"{tables[0].file} has only one column: name its separator with --param separator=…")
        return tables

    def _check_header(self, tables: Sequence[Table]) -> None:
        """Raises Unreadable if a header may be a row, unless a parameter or another file has its names."""
        names = (self.options.target or "", *self.options.texts, *self.options.categories, *self.options.drop)
        for table in (one for one in tables if one.doubtful_header is not None):
            is_repeated = any(other is not table and other.columns.keys() == table.columns.keys() for other in tables)
            if not is_repeated and not any(table.find(name) for name in names if name):
                header.check_certain(table)

    def _read_held_out(self, sources: Sequence[Source]) -> list[Table]:
        """The validation or test tables, which probably have the header of the training tables."""
        expected = Expected(bare=True)
        if self.has_header:
            expected = Expected(names=self.columns, below_header=self.options.trained.below_header)
        return [file.table for file in self._read(sources, expected)]

    def _read(self, sources: Sequence[Source], expected: Expected) -> list[_File]:
        """Read the files. Those of a less likely format are optional: beside CSV files, a .txt file can be anything."""
        found = []
        for source in sources:
            required = bool(self.options.files) or layout.rank_table(source) <= self._best_rank
            notes = ReadingReport()  # kept only if the file can be read
            try:
                table = formats.read(source, self.options, notes, expected)
                hidden_rows.check_stated(table, self.options)
                table = totals.without_totals(table, self.options, notes)
            except Unreadable as error:
                if required:
                    raise
                if layout.rank_table(source) < layout.DOUBTFUL_RANK:
                    raise Unreadable(f"{error}. To leave out this file, use --param files=PATTERN") from error
                self.report.warn(f"a file is not used: {error}")
            else:
                found.append(_File(table, required))
                self.report.lines |= notes.lines
        return found

    def _same_columns(self, files: list[_File]) -> list[Table]:
        """The tables with the columns of the main one, which is the first required table, preferably with a header."""
        main = max(files, key=lambda file: (file.required, file.table.has_header)).table
        found = []
        for file in files:
            table = file.table
            try:
                table = encoding.by_position(table, [list(main.columns)], self.report)
                found.append(_with_columns_of(main, table))
            except Unreadable as error:
                could_be_the_data = len(table.columns) > 1 and len(table) > len(main)
                if file.required or could_be_the_data:
                    raise Unreadable(
                        f"{table.file} has other columns than {main.file}: {error}. "
                        "Choose the files with --param files=PATTERN"
                    ) from error
                self.report.add(Topic.UNUSED, f"{table.file} has other columns than {main.file}")
        return found

    def _dropped_columns(self, table: Table) -> set[str]:
        """The columns of the parameter `drop`. Raises Unreadable if any parameter lists an unknown column."""
        dropped = set(map(table.need, self.options.drop))
        for name in (*self.options.numbers, *self.options.categories, *self.options.texts):
            table.need(name)
        return dropped

    def _with_training_names(self, table: Table) -> Table:
        """Name the columns of a table by their position, if it or the training tables have no header."""
        unlabelled = [name for name in self.columns if name != self.target.name]
        return encoding.by_position(table, [self.columns, unlabelled], self.report)

    def _add(self, split: str, table: Table) -> None:
        """Add the labelled rows of a table to a split."""
        labelled, labels = table, np.empty(0)
        if table.find(self.target.name):
            labelled, labels = self.target.read(table, self.options, self.report)
        if not len(labels):
            self.report.add(
                Topic.UNUSED, f"{table.file} has no {self.target.name!r}, so its rows give no {split} score"
            )
            return
        self.tables.setdefault(split, []).append(labelled)
        self.labels.setdefault(split, []).append(labels)
        if further := table.columns.keys() - set(map(table.find, self.columns)):
            names = listed(map(repr, sorted(further)))
            self.report.add(Topic.LEFT_OUT, f"column {names} of {table.file}, which the training data lack")

    def _report_ignored(self, base: Encoding) -> None:
        used = set(map(self.tables["train"][0].find, encoding.columns_of(base)))
        if ignored := set(self._features) - used:
            self.report.add(Topic.LEFT_OUT, f"column {listed(map(repr, sorted(ignored)))}, which the base model lacks")

    def _need_columns(self, tables: list[Table], used: Encoding) -> None:
        for table in tables:
            for name in encoding.columns_of(used):
                table.need(
                    name, f". Use --param target={as_typed(name)} if that is the target, else drop={as_typed(name)}"
                )

    def _check_values(self, table: Table, x: np.ndarray, used: Encoding, *, fill: bool) -> None:
        """Refuse infinities. Those that the parameter `valid` lists are accepted, unless the model needs `fill`."""
        refused = [infinity for infinity in (np.inf, -np.inf) if fill or not self.options.is_valid(infinity)]
        with np.errstate(all="ignore"):
            sums = x.sum(axis=0)
        for at in np.flatnonzero(~np.isfinite(sums)):
            if (infinite := np.isin(x[:, at], refused)).any():
                where = table.where(int(np.argmax(infinite)), used[at]["column"])
                advice = "" if fill else ". For real values, use valid=inf,-inf"
                raise Unreadable(f"{where} is infinite: correct it, or use --param missing=inf,-inf{advice}")


def _with_columns_of(main: Table, table: Table) -> Table:
    """A table with the column names and the order of `main`. Raises Unreadable if it has other columns."""
    own_names = encoding.match(table, list(main.columns))
    if further := table.columns.keys() - own_names - table.unnamed:
        raise Unreadable(f"{table.file} has a further column {next(iter(further))[:80]!r}")
    zones = {name: table.zones[own] for name, own in zip(main.columns, own_names, strict=True) if own in table.zones}
    ordered = replace(table, columns={own: table.columns[own] for own in own_names})
    return replace(ordered.renamed(list(main.columns)), unnamed=main.unnamed, zones=zones, originals=table.originals)

"""The tables of a dataset, with the same columns in every file and with their labels."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np

from polyshare.data import encoding, layout
from polyshare.data.cells import numbers
from polyshare.data.encoding import Encoding
from polyshare.data.files import formats
from polyshare.data.files.header import Expected
from polyshare.data.files.sources import Source
from polyshare.data.options import Options
from polyshare.data.report import Report, Unreadable, listed
from polyshare.data.table import Table, key
from polyshare.data.training import inference
from polyshare.data.training.target import Target

_TARGETS = ("target", "label", "labels", "class", "outcome")


class Tables:
    """`tables` and `labels` have the labelled rows of each file, by split."""

    def __init__(self, splits: layout.Splits, everything: Sequence[Source], options: Options, report: Report) -> None:
        self.options, self.report = options, report
        self._best = min(map(layout.rank, splits["train"]))
        named = [options.target] if options.target and not options.target.isdecimal() else []
        training = self._same_columns(self._read(splits["train"], Expected(named)))
        first = training[0]
        self.columns, self.has_header = list(first.columns), first.has_header
        if len(self.columns) == 1:
            raise Unreadable(f"{first.file} has only one column: name its separator with --param separator=…")
        expected = Expected(self.columns) if self.has_header else Expected(bare=True)
        self.decimal = options.decimal or ("," if numbers.decimal_mark(first) == "," else None)
        for name in (*options.drop, *options.numbers, *options.categories):
            first.need(name)
        dropped = set(map(first.need, options.drop))
        usable = [name for name in self.columns if name not in dropped]
        self.options = replace(options, trained_decimal=self.decimal)
        others = {split: self._read(files, expected) for split, files in splits.items() if split != "train"}
        tests = [table for _, table in others.get("test", [])]
        name, self.reason = self._target(first, usable, tests, everything)
        self.target = Target.infer(training, name, self.options, report)
        self._features = [one for one in usable if one != name]
        if dropped:
            report.add("left out", f"column {listed(map(repr, sorted(dropped)))}, as the parameter drop says")
        self.tables: dict[str, list[Table]] = {}
        self.labels: dict[str, list[np.ndarray]] = {}
        for table in training:
            self._add("train", table)
        unlabelled = [one for one in self.columns if one != name]
        for split, tables in others.items():
            for _, table in tables:
                self._add(split, encoding.by_position(table, [self.columns, unlabelled], report))

    def encode(self, *, fill: bool, like: Encoding | None) -> tuple[Encoding, dict[str, np.ndarray]]:
        """The encoding, inferred unless `like` is one, and X by split."""
        rows, used = {}, like
        if not used:
            training = self.tables["train"]
            used, rows["train"] = inference.infer(training, self._features, self.options, self.report, fill=fill)
        elif ignored := set(self._features) - set(map(self.tables["train"][0].find, encoding.columns_of(used))):
            self.report.add("left out", f"column {listed(map(repr, sorted(ignored)))}, which the base model lacks")
        for split, tables in self.tables.items():
            if split not in rows:
                for table in tables:
                    for name in encoding.columns_of(used):
                        table.need(name, f". Use --param target={name} if that is the target, else drop={name}")
                rows[split] = inference.joined([encoding.apply(used, one, self.options, self.report) for one in tables])
            self._check(tables, rows[split], used, finite=fill)
        return used, rows

    def _read(self, files: Sequence[Source], expected: Expected) -> list[tuple[bool, Table]]:
        """Each table, and whether it must be usable. Beside CSV files, a .txt or .json file can be anything."""
        found = []
        for source in files:
            required, own = bool(self.options.files) or layout.rank(source) <= self._best, Report()
            try:
                found.append((required, formats.read(source, self.options, own, expected)))
            except Unreadable as error:
                if required:
                    raise
                self.report.warn(f"a file is not used: {error}")
            else:
                self.report.lines |= own.lines
        return found

    def _same_columns(self, files: list[tuple[bool, Table]]) -> list[Table]:
        """The training tables, with the names and the order of the main one."""
        if (target := self.options.target) and any(table.find(target) for _, table in files):
            files = [(required, table) for required, table in files if table.find(target) or not table.has_header]
        main = max(files, key=lambda file: (file[0], file[1].has_header))[1]
        names, found = list(main.columns), []
        for required, table in files:
            try:
                table = encoding.by_position(table, [names], self.report)
                own = encoding.match(table, names)
                for name in table.columns.keys() - own - table.unnamed:
                    raise Unreadable(f"{table.file} has a further column {name[:80]!r}")
            except Unreadable as error:
                if required or (len(table.columns) > 1 and len(table) > len(main)):
                    raise Unreadable(
                        f"{table.file} has other columns than {main.file}: {error}. "
                        "Choose the files with --param files=PATTERN"
                    ) from error
                self.report.add("unused", f"{table.file} has other columns than {main.file}")
            else:
                columns = {name: table.columns[one] for name, one in zip(names, own, strict=True)}
                found.append(replace(table, columns=columns, unnamed=main.unnamed))
        return found

    def _target(
        self, table: Table, usable: list[str], tests: list[Table], everything: Sequence[Source]
    ) -> tuple[str, str]:
        """The target, and why it is that column."""
        if self.options.target is not None:
            return table.need(self.options.target), "as the parameter says"
        for source in everything:
            if tests and source.stem.endswith("submission"):  # Kaggle's example of an answer
                with suppress(Unreadable):
                    answer = formats.read(source, Options(), Report(), most=10)
                    asked = [name for name in usable if answer.find(name) and not tests[0].find(name)]
                    if len(asked) == 1:
                        return asked[0], f"as in {source.name}"
        named = [name for name in usable if name not in table.unnamed] or usable
        if not named:
            raise Unreadable(f"the parameter drop leaves no column of {table.file}")
        likely = [name for name in named if key(name) in _TARGETS]
        if likely and named[-1] not in likely:
            self.report.warn(f"the target is the last column, not {likely[0]!r} (--param target={likely[0]})")
        return named[-1], "the last column"

    def _add(self, split: str, table: Table) -> None:
        if table.find(self.target.name):
            labelled, labels = self.target.read(table, self.options, self.report)
            if len(labels):
                self.tables.setdefault(split, []).append(labelled)
                self.labels.setdefault(split, []).append(labels)
                if more := table.columns.keys() - set(map(table.find, self.columns)):
                    extra = listed(map(repr, sorted(more)))
                    self.report.add("left out", f"column {extra} of {table.file}, which the training data lack")
                return
        self.report.add("unused", f"{table.file} has no {self.target.name!r}, so its rows give no {split} score")

    def _check(self, tables: list[Table], x: np.ndarray, used: Encoding, *, finite: bool) -> None:
        """Find infinities, and totals without a name."""
        for table, rows in zip(tables, np.split(x, np.cumsum([len(one) for one in tables])[:-1]), strict=True):
            with np.errstate(all="ignore"):
                sums = rows.sum(axis=0)
            for at in np.flatnonzero(~np.isfinite(sums)):
                if (infinite := np.isinf(rows[:, at])).any():
                    where = table.where(int(np.argmax(infinite)), used[at]["column"])
                    problem = f"{where} is infinite: correct it, or use --param missing=inf,-inf"
                    if finite:
                        raise Unreadable(problem)
                    self.report.warn(problem)
            for at in np.flatnonzero(np.isclose(sums, 2 * rows[-1], rtol=1e-6) & (rows[-1] > 0)):
                if np.count_nonzero(rows[:, at]) > 10 and rows[:, at].min() >= 0:
                    where = table.where(len(table) - 1, used[at]["column"])
                    self.report.warn(f"{where} is the sum of the rows above, and is used like them")
                    break

"""Chooses the split that validates a model on rows like those it will meet: later rows, or new patients."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import suppress
from functools import partial

import numpy as np

from polyshare.toolkit.data.encoding import Encoding
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import groups, keys, paths, time_column
from polyshare.toolkit.data.training.folds import RowKey, Split, latest
from polyshare.toolkit.data.training.neighbours import Neighbours

_STATED = "as the parameter says"
_UNKNOWN_TIMES = "Write times as 2024-01-31 17:30:00, or use --param split=order if the rows are in order"
_BLOCKS = 10
_MAX_COLUMNS, _MAX_CANDIDATES = 200, 10  # that are examined as groups


def without_table(options: Options, rows: int) -> Split:
    """The split that the parameter `split` states; by default a random one. Raises Unreadable."""
    if options.time or options.group:
        raise Unreadable("the parameters time and group name columns, so they need tables and exclude split")
    if options.split == "order":
        return Split(_STATED, time=RowKey(np.arange(rows, dtype=np.float64)))
    if options.split == "blocks":
        return Split(_STATED, groups=_blocks(rows))
    return Split(_STATED if options.split else "there is no time or group", holds_out=options.split != "none")


class Chooser:
    """Chooses how the training rows are held out for validation. Raises Unreadable.

    `tables` has the tables by split, and `names` are all their columns but the target. The attribute `group` is the
    column of groups, if a parameter or `groups.find_named` gives one. It is known before the features are made.
    """

    def __init__(
        self, tables: Mapping[str, Sequence[Table]], names: Sequence[str], options: Options, report: ReadingReport
    ) -> None:
        self._tables, self._names, self._options, self._report = tables["train"], names, options, report
        self._held_out = {split: found for split, found in tables.items() if split != "train"}
        self._is_stated = bool(options.time or options.group or options.split)
        self.group = self._tables[0].need(options.group) if options.group else None
        self._named = groups.find_named(self._tables, names, options)
        if self._named.confirmed and not self._is_stated:
            self.group = self._named.confirmed[0].column

    def choose(self, encoding: Encoding, x: np.ndarray, y: np.ndarray, *, classifies: bool) -> Split:
        """Choose the split, and warn if its score may be too high.

        `x` has a column for each feature of `encoding`, except for the words of free texts, which come last.
        """
        self._check_other_groups()
        if self._options.split:
            return without_table(self._options, len(y))
        # For each column of dates, the order of day, month and year, such as "dmy".
        orders = {one["column"]: one["order"] for one in encoding if "order" in one}
        # A date has many sine and cosine features (*waves*), which would dominate the distances between rows.
        columns = {at: one["column"] for at, one in enumerate(encoding[: x.shape[1]]) if "wave" not in one}
        others = [name for name in self._names if name != self.group]
        if self._is_stated:
            time = self._stated_time(orders)
        else:
            time = time_column.find(self._tables, others, self._options, orders)
        order = np.argsort(time.values, kind="stable") if time else np.arange(len(y))
        neighbours = Neighbours(x, y, columns, order, classifies=classifies)
        for split, tables in self._held_out.items():
            with suppress(Unreadable):  # validation and test files need not have the columns
                self._check_groups_of(split, tables)
                if time and time.column:
                    own = keys.instants_of(tables, time.column, self._options, orders.get(time.column))
                    self._check_times_of(split, own, time, neighbours)
        timeless = {at: name for at, name in columns.items() if not time or name != time.column}
        files = paths.Files(self._tables, x, timeless, y if classifies else None)
        if not self._is_stated:
            return self._unstated(time, neighbours, files)
        stated = self._groups()
        if of_files := files.groups(neighbours, stated):
            self._report.notice(f"the score holds only for a known {of_files.name}, whose rows resemble each other")
        return Split(_STATED, time, stated)

    def _unstated(self, time: RowKey | None, neighbours: Neighbours, files: paths.Files) -> Split:
        """The split that the data suggest, if no parameter states one."""
        if not time:
            self._check_unreadable_times()
        resembling = None if self.group else self._resembling_groups(neighbours)
        of_column = self._groups() or resembling
        of_files = files.groups(neighbours, of_column)
        if of_files and (of_column is None or groups.is_part_of(of_column, of_files)):
            return self._by_files(time, of_files)
        split = self._by_columns(time, resembling, neighbours)
        if of_files:
            self._report.doubt(
                "validation",
                f"rows of the same {of_files.name} resemble each other, so the score may be too high for a new one. "
                "Add a column that identifies each one, and use --param group=COLUMN",
            )
        elif split.is_random and (name := files.leaking_column(neighbours)):
            self._report.doubt(
                "validation",
                f"each file has one {name!r}, and its rows have similar targets, so the score may be too high for a "
                f"new file. Use --param group={as_typed(name)}, or split=random if the model will meet only the "
                "same ones",
            )
        return split

    def _by_files(self, time: RowKey | None, files: RowKey) -> Split:
        other = f"time={as_typed(time.column)}" if time else "split=random"
        self._report.notice(
            f"rows of the same {files.name} resemble each other, so the score is for a new one. Use --param {other} "
            "if the model will meet only the same ones"
        )
        time = time or time_column.of_parts(self._tables, self._options)
        return Split("its rows resemble each other", time, files)

    def _by_columns(self, time: RowKey | None, resembling: RowKey | None, neighbours: Neighbours) -> Split:
        if time and self.group:
            return self._both(time)
        if self.group:
            return Split("that column tells who or what was recorded", groups=self._groups())
        if not time and (of_parts := time_column.of_parts(self._tables, self._options)):
            return Split("the year and the month show that they are the latest", time=of_parts)
        if time:
            if resembling:
                self._check_known_groups(time, resembling)
            return Split("that column tells the time", time=time)
        if resembling:
            name = resembling.column
            self._report.warn(
                f"rows with the same {name!r} resemble each other, so a random split would score too high. Confirm "
                f"with --param group={as_typed(name)}, or use split=random if the model will meet only the same ones"
            )
            return Split("its rows resemble each other", groups=resembling)
        if neighbours.follow_each_other():
            self._report.doubt(
                "validation",
                "neighbouring rows resemble each other, as in a log, so even this score may be too high. Use --param "
                "time=COLUMN or group=COLUMN if a column has that, or split=order to hold out the last rows",
            )
            return Split("they resemble each other", groups=_blocks(sum(map(len, self._tables))))
        return Split("no column tells a time or a group (--param time=COLUMN, group=COLUMN)")

    def _check_unreadable_times(self) -> None:
        for name in time_column.unreadable(self._tables, self._names, self._options):
            self._report.doubt(
                "validation",
                f"column {name!r} seems to have times in an unknown spelling, so the score may be too high for later "
                f"rows. {_UNKNOWN_TIMES}",
            )

    def _check_other_groups(self) -> None:
        """Name the groups that the split doesn't keep together. If a parameter decided that, it is only a notice."""
        chosen = self._groups()
        tell = self._report.notice if self._is_stated else partial(self._report.doubt, "validation")
        for columns, add in (self._named.confirmed, tell), (self._named.doubtful, self._report.notice):
            for other in columns:
                if chosen is None or not groups.is_part_of(other, chosen):
                    advice = f"for new ones, use --param group={as_typed(other.column)}"
                    add(f"the score holds only for a known {other.column!r}; {advice}")

    def _check_groups_of(self, split: str, tables: Sequence[Table]) -> None:
        """Warn if the user's own validation or test rows share their groups with the training rows."""
        if self.group is None:
            return
        numbered = keys.groups_of([*self._tables, *tables], self.group, self._options)
        trained, held_out = np.split(numbered, [sum(map(len, self._tables))])
        if shared := int(np.isin(held_out, trained).sum()):
            self._report.doubt(
                split,
                f"{shared:,} of {len(held_out):,} {split} rows share their {self.group!r} with training rows, so "
                f"the score may be too high for a new one. Without {split} files, whole groups are held out",
            )

    def _check_times_of(self, split: str, own: np.ndarray, time: RowKey, neighbours: Neighbours) -> None:
        """Warn if the user's own validation or test rows lie between training rows that resemble their neighbours."""
        between = int(np.sum((own > np.nanmin(time.values)) & (own < np.nanmax(time.values))))
        if between > len(own) / 2 and neighbours.follow_each_other():
            self._report.doubt(
                split,
                f"{between:,} of {len(own):,} {split} rows lie between training rows by {time.column!r}, so the score "
                f"may be too high for later rows. Without {split} files, the latest rows are held out",
            )

    def _check_known_groups(self, time: RowKey, resembling: RowKey) -> None:
        """Warn if most of the latest rows belong to groups that the model has learnt."""
        late = latest(time.values)
        name = resembling.column
        if np.isin(resembling.values[late], resembling.values[~late]).mean() > 1 / 2:
            self._report.doubt(
                "validation",
                f"rows with the same {name!r} resemble each other, so the score may be too high for a new "
                f"one. Use --param group={as_typed(name)}, or time={as_typed(time.column)} if the model will "
                "meet only the same ones",
            )

    def _groups(self) -> RowKey | None:
        if self.group is None:
            return None
        numbered = keys.groups_of(self._tables, self.group, self._options)
        if not numbered.any():
            raise Unreadable(f"all rows have the same {self.group!r}: the parameter group needs two or more groups")
        return RowKey(numbered, self.group)

    def _stated_time(self, orders: dict[str, str]) -> RowKey | None:
        if not self._options.time:
            return None
        name = self._tables[0].need(self._options.time)
        try:
            values = keys.instants_of(self._tables, name, self._options, orders.get(name))
        except Unreadable as error:
            problem = "the parameter time needs a column of dates or numbers"
            if keys.has_dates(self._tables, name, self._options):
                raise Unreadable(f"{problem}: {error}") from error
            raise Unreadable(f"{problem}, but {name!r} has other texts. {_UNKNOWN_TIMES}") from error
        if len(np.unique(values[~np.isnan(values)])) < 2:
            raise Unreadable(f"the parameter time needs a column with two or more different times, unlike {name!r}")
        return RowKey(values, name)

    def _both(self, time: RowKey) -> Split:
        self._report.warn(
            f"the rows have a time and groups, so the score is the safest: for later rows of a new {self.group!r}. "
            f"Use --param time={as_typed(time.column)} if the model will meet only the same ones, or "
            f"group={as_typed(self.group)} if the time doesn't matter"
        )
        return Split("these columns tell the time and the group", time, self._groups())

    def _resembling_groups(self, neighbours: Neighbours) -> RowKey | None:
        """The column whose groups of rows give away each other's labels most, if there is one."""
        leaks: dict[str, float] = {}
        for name in self._names[:_MAX_COLUMNS]:
            numbered = groups.possible(self._tables, name, neighbours.rows, self._options)
            if numbered is not None and len(leaks) < _MAX_CANDIDATES:
                leaks[name] = neighbours.leak_in_groups(numbered, name)
        if not any(leaks.values()):
            return None
        name = max(leaks, key=lambda one: leaks[one])
        return RowKey(keys.groups_of(self._tables, name, self._options), name)


def _blocks(rows: int) -> RowKey:
    return RowKey(np.arange(rows) * _BLOCKS // rows)

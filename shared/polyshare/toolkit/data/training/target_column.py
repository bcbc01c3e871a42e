"""Chooses the column of a table that has the labels."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress

from polyshare.toolkit.data.files import formats
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.names import key
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable, as_typed
from polyshare.toolkit.data.table import Table
from polyshare.toolkit.data.training import vocabulary

_TARGET_NAMES = ("target", "label", "labels", "class", "outcome")


def choose(
    table: Table,
    usable: list[str],
    tests: list[Table],
    everything: Sequence[Source],
    options: Options,
) -> tuple[str, str]:
    """The name of the target among the `usable` columns, and the reason for the report. Raises Unreadable."""
    if options.target is not None:
        return table.need(options.target), "as the parameter says"
    for source in everything:
        if tests and (name := _submission_target(source, usable, tests[0])) is not None:
            return name, "as in the sample submission"
    return _likely_target(table, usable, options)


def _likely_target(table: Table, usable: list[str], options: Options) -> tuple[str, str]:
    """The last column, unless it has free text."""
    named = [name for name in usable if name not in table.unnamed] or usable
    if not named:
        raise Unreadable(f"the parameter drop leaves no column of {table.file}")
    likely = [name for name in named if key(name) in _TARGET_NAMES]
    if len(named) > 1 and vocabulary.is_free_text([table], named[-1], options):
        if likely:
            return likely[0], "by its name, since the last column has free text"
        if len(named) == 2:
            return named[0], "the only column beside the free text"
    if likely and named[-1] not in likely:
        raise Unreadable(
            f"the target of {table.file} can be the last column or {likely[0]!r}. Choose with --param "
            f"target={as_typed(named[-1])} or target={as_typed(likely[0])}"
        )
    return named[-1], "the last column"


def _submission_target(source: Source, usable: list[str], test: Table) -> str | None:
    """If the file is Kaggle's sample submission: its only column that the training data have and `test` lacks."""
    if not source.stem.endswith("submission"):
        return None
    with suppress(Unreadable):
        submission = formats.read(source, Options(), ReadingReport(), most=10)
        names = [name for name in usable if submission.find(name) and not test.find(name)]
        if len(names) == 1:
            return names[0]
    return None

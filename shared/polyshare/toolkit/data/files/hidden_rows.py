"""Refuses to guess whether the rows that a sheet hides belong to the data.

A filter can select the data, or be left over from a look at them. So a training and an evaluation need the parameter
`hidden_rows`. A prediction doesn't: the answer to a hidden row changes no other answer.
"""

from __future__ import annotations

from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import Unreadable, counted
from polyshare.toolkit.data.table import Table


def check_stated(table: Table, options: Options) -> None:
    """Raises Unreadable if the table has hidden rows, and no parameter says what to do with them."""
    if table.hidden_lines and options.hidden_rows is None:
        raise Unreadable(
            f"{table.file} has {counted(len(table.hidden_lines), 'hidden row')}, first row {table.hidden_lines[0]}. "
            "Include them with --param hidden_rows=use, or leave them out with --param hidden_rows=skip"
        )

"""Finds the tables among a dataset's files, and reads their columns and rows, for the code outside the toolkit."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.toolkit.data.columns import describe_columns
    from polyshare.toolkit.data.files.sources import BEGINNING, Source, find_sources, is_clutter
    from polyshare.toolkit.data.files.zips import check_directory, check_member
    from polyshare.toolkit.data.layout import IMAGES, TABLES, find_tables, is_about_data, rank_table
    from polyshare.toolkit.data.text_rows import (
        Arrays,
        OtherCharset,
        TablePart,
        WantedValues,
        beginnings,
        read_text_rows,
        rows_of_documents,
    )
else:
    __getattr__, __dir__ = import_on_use(__file__)

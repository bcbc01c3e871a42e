"""The data folder of an embedded registry: its paths, its secrets, its format, and the migration to a newer format."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.stack.folder.formats import FORMAT, format_of
    from polyshare.stack.folder.layout import Layout, read_json, write_json
else:
    __getattr__, __dir__ = import_on_use(__file__)

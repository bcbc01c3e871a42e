"""Converts a registry of format 1, for `polyshare upgrade`.

`former` reads the old registry, `check` compares it with its records, and `convert` writes each asset to a new journal.
`fill` rebuilds a new catalogue from that journal, and `history` adds the rest.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.format_1.fill import Say, clear_journal, upgrade_registry
else:
    __getattr__, __dir__ = import_on_use(__file__)

"""Backups of the embedded stack: copies of all that a registry can't make again.

`folder` defines what a backup is. `write` makes one, `inspect` checks it, and `restore` makes a registry from it.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.stack.backup.folder import locked_backup
    from polyshare.stack.backup.inspect import inspect_backup, open_backup
    from polyshare.stack.backup.later import as_commands
    from polyshare.stack.backup.restore import RestoredRegistry, restore_backup
    from polyshare.stack.backup.resumable import resumable_check
    from polyshare.stack.backup.write import back_up
else:
    __getattr__, __dir__ = import_on_use(__file__)

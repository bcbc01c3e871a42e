"""Reads and checks the version of a data folder's format, which the marker file `format.json` states."""

from __future__ import annotations

from polyshare.core.disk.private_files import sync
from polyshare.errors import Conflict, Misconfigured
from polyshare.stack.folder.layout import Layout, read_json, write_json
from polyshare.stack.folder.restore_draft import check_no_draft

FORMAT = 10  # the format that this release writes


def format_of(layout: Layout) -> int | None:
    """The format of a data folder; None if it has no registry. Changes nothing.

    Raises Misconfigured if its marker is damaged, and Conflict if a restore into it has not finished.
    """
    check_no_draft(layout)
    if layout.format.exists():
        match read_json(layout.format):
            case {"format": int(number)} if number > 0:
                return number
        raise Misconfigured(f'{layout.format} is unreadable or not like {{"format": 2}}: restore it from a backup')
    if not layout.trust_root.exists():
        return None
    # The first two releases wrote no marker. Only format 1 reached its chain over HTTP.
    match read_json(layout.settings):
        case {"ledger_rpc": str(url)} if url.startswith("http:"):
            return 1
    return 2


def write_format(layout: Layout, number: int = FORMAT) -> None:
    """Write the marker of a data folder, atomically and durably."""
    write_json(layout.format, {"format": number})
    sync(layout.data)


def check_format(layout: Layout) -> None:
    """Raises Conflict if this release can neither open nor migrate a data folder. Changes nothing."""
    found = format_of(layout)
    if found == 1:
        raise Conflict(
            f"the registry in {layout.data} has format 1, and this release uses format {FORMAT}:"
            " convert it with polyshare upgrade"
        )
    if found is not None and found > FORMAT:
        raise Conflict(
            f"the registry in {layout.data} has format {found}, and this release opens formats up to {FORMAT}:"
            " install the newer release that last ran it"
        )

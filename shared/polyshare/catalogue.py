"""`python -m polyshare.catalogue upgrade | rebuild`: migrate or rebuild the catalogue's database.

`upgrade` migrates the database; run it before you roll out a release. `rebuild` fills an empty or outdated database
from the journal and the ledger. It needs the functions' settings (POLYSHARE_…). The functions refuse that database
until its rebuild has ended.
"""

from __future__ import annotations

import argparse
import os
import sys
from dataclasses import replace

from polyshare.errors import Conflict, PolyshareError
from polyshare.registry.catalogue import REVISION, check_revision, upgrade, wait_for_network_policy
from polyshare.registry.settings import BACKED_UP, Settings


def main(arguments: list[str]) -> int:
    """Returns the exit status: 0 for success, 1 for a failure, 64 for wrong arguments."""
    parser = argparse.ArgumentParser(
        prog="python -m polyshare.catalogue", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("command", choices=["upgrade", "rebuild"])
    parser.add_argument(
        "--database",
        default=os.environ.get("POLYSHARE_DATABASE"),
        help="SQLAlchemy URL; put the password in a file, ?password_file=PATH (default: POLYSHARE_DATABASE)",
    )
    try:
        options = parser.parse_args(arguments)
        if not options.database:
            parser.error("name the database with --database or POLYSHARE_DATABASE")
    except SystemExit as ending:
        return 64 if ending.code else 0
    try:
        wait_for_network_policy(options.database)
        print(_upgrade(options.database) if options.command == "upgrade" else _rebuild(options.database))
    except PolyshareError as error:
        print(error.message, file=sys.stderr)
        return 1
    return 0


def _upgrade(database: str) -> str:
    _require_backup(check_revision(database))
    before, after = upgrade(database)
    return f"revision {after}" if before == after else f"revision {before or 'none'} -> {after}"


def _require_backup(revision: str | None) -> None:
    """A revision begins with the format that introduced it. Raises Conflict if there is no way back."""
    if revision is None or revision == REVISION:
        return
    stated = os.environ.get(BACKED_UP, "")
    if not stated.isdecimal() or int(stated) < int(revision[:2]):
        raise Conflict(
            f"nothing was migrated, as the upgrade could not be undone: back up the registry, and then set {BACKED_UP}"
            " (in Terraform, the setting backed_up_format) to its format, which docs/upgrade.md lists"
        )


def _rebuild(database: str) -> str:
    from polyshare.registry.bootstrap import build
    from polyshare.registry.operations import empty_catalogue, is_outdated, rebuild

    upgrade(database)
    ports = build(replace(Settings.read({**os.environ, "POLYSHARE_DATABASE": database}), database=database))
    try:
        if is_outdated(ports):
            empty_catalogue(ports, keep_credentials=False)
        found = rebuild(ports)
    finally:
        ports.catalogue.close()
    return (
        f"{found.assets} assets, {found.anchored} of them on the ledger;"
        f" {found.requeued} ledger writes and {found.rerun} jobs are queued again"
    )


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))

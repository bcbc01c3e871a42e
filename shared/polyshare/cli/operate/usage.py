"""The command `polyshare usage`, which shows the stored bytes by organisation and name."""

from __future__ import annotations

from contextlib import closing

import click

from polyshare.cli.output import Output, echo, style, table, with_json
from polyshare.core.advice import systems
from polyshare.core.api import OrganisationUsage, Usage
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Misconfigured
from polyshare.registry.settings import Settings
from polyshare.stack.folder import Layout


@click.command()
@click.option("--organisation", help="Only this organisation.  [default: all in which you can publish]")
@click.option("--all", "everything", is_flag=True, help="Show all organisations of the registry on this machine.")
@click.option(
    "--data",
    metavar="DIR",
    help="Its data folder; implies --all.  [default: $POLYSHARE_DATA, else ~/.local/share/polyshare]",
)
@with_json
def usage(out: Output, organisation: str | None, everything: bool, data: str | None) -> None:
    """Show the stored bytes by organisation and name. A file that several assets share counts once."""
    if everything or data:
        found = _from_data_folder(data, organisation)
    else:
        with out.client() as client:
            found = client.usage(organisation=organisation)

    def print_text() -> None:
        for one in found.organisations:
            _print(one)
            echo()
        if found.free_bytes is not None:
            echo(f"{show_bytes(found.free_bytes)} free on the registry's disk")

    out.answer(found, print_text)


def _from_data_folder(data: str | None, organisation: str | None) -> Usage:
    """Read the usage directly from the database, which needs neither a role nor a running registry."""
    systems.refuse_windows("`polyshare usage` with --all or --data", systems.ASK_THE_OPERATOR)
    from polyshare.registry.bootstrap import build
    from polyshare.registry.operations import operator_usage

    layout = Layout.find(data)
    if not layout.settings.exists():
        raise Misconfigured(f"there is no stack in {layout.data}: set its folder with --data")
    settings = Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})
    if settings.database.startswith("sqlite:") and not layout.database.exists():  # opening it would create it
        raise Misconfigured(f"the database {layout.database} is missing: restore it with polyshare rebuild")
    with closing(build(settings)) as ports:
        return operator_usage(ports, organisation)


def _print(found: OrganisationUsage) -> None:
    summary = [f"{show_bytes(found.bytes)} stored"]
    if found.uploading_bytes:
        summary.append(f"{show_bytes(found.uploading_bytes)} in open uploads")
    summary.append("no quota" if found.quota_bytes is None else f"quota {show_bytes(found.quota_bytes)}")
    echo(f"{style(found.organisation, bold=True)}: {', '.join(summary)}")
    rows: list[tuple[object, ...]] = []
    for one in found.names:
        name = f"{found.organisation}/{one.name}" if one.name else "(unnamed)"
        uploading = show_bytes(one.uploading_bytes) if one.uploading_bytes else ""
        rows.append((name, one.versions, show_bytes(one.bytes), uploading))
    if found.unlisted_bytes:
        rows.append(("(private to others)", "", show_bytes(found.unlisted_bytes), ""))
    if rows:
        table(["NAME", "VERSIONS", "STORED", "UPLOADING"], rows)

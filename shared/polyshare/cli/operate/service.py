"""The commands `polyshare service install` and `remove`, which manage the registry's systemd service."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from polyshare.cli.output import echo, echo_json
from polyshare.cli.stack_options import data_option, json_option, served

if TYPE_CHECKING:
    from polyshare.stack.embedded import SiteAddress


@click.group()
def service() -> None:
    """Run the registry as a service of this machine, with systemd."""


@service.command()
@data_option
@served
@click.option("--print", "only_print", is_flag=True, help="Print the unit file, and install nothing.")
@json_option
def install(data: str | None, port: int | None, address: SiteAddress | None, only_print: bool, as_json: bool) -> None:
    """Start the registry now and at every boot. Installed by root, it gets its own user and /var/lib/polyshare."""
    from polyshare.stack.embedded import SystemdService, default_data, log_command

    wanted = SystemdService(default_data(data), port, address)
    path = None if only_print else wanted.install()
    if as_json:
        echo_json({"unit": wanted.unit(), "path": None if path is None else str(path)})
    elif path is not None:
        echo(f"{path} is installed; its log: {log_command()}")
    else:
        for line in wanted.unit().splitlines():
            echo(line)


@service.command()
@json_option
def remove(as_json: bool) -> None:
    """Stop the registry, and no longer start it at boot. Its data are kept."""
    from polyshare.stack.embedded import remove_service

    removed = remove_service()
    if as_json:
        echo_json({"removed": removed})
    else:
        echo("removed" if removed else "there is no such service")

"""The options and the progress output that the commands for the registry on this machine share."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import wraps
from typing import Any

import click

from polyshare.cli.output import echo

data_option = click.option(
    "--data", metavar="DIR", help="The data folder.  [default: $POLYSHARE_DATA, else ~/.local/share/polyshare]"
)
json_option = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def served(command: Callable[..., None]) -> Callable[..., None]:
    """Add the options for the registry's port and public address. The command gets them as `port` and `address`."""

    @click.option(
        "--port", type=click.IntRange(1, 65535), help="The registry's port.  [default: 8080, or the next free one]"
    )
    @click.option(
        "--host",
        metavar="NAME",
        help="This machine's public name. The registry then serves other machines, with HTTPS.",
    )
    @click.option(
        "--https-port",
        type=click.IntRange(1, 65535),
        default=443,
        show_default=True,
        help="With --host: the port for HTTPS.",
    )
    @click.option(
        "--certificate",
        default="acme",
        show_default=True,
        metavar="acme|internal|CERT,KEY",
        help="With --host: from a public authority, from the registry's own one, or your two files.",
    )
    @wraps(command)
    def act(host: str | None, https_port: int, certificate: str, **others: Any) -> None:
        from polyshare.stack.embedded import SiteAddress

        command(address=None if host is None else SiteAddress(host, https_port, certificate), **others)

    return act


def reporter(as_json: bool) -> Callable[[str], None]:
    """A function that prints a line of progress with the time. With --json, it prints nothing."""

    def report(text: str) -> None:
        if not as_json:
            echo(f"{time.strftime('%H:%M:%S')} {text}", err=True)

    return report

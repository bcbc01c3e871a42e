"""The options that the commands for datasets and models share."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import Any

import click

from polyshare.core.domain.assets import Visibility


class _Files(click.Path):
    """A path, or a URL from which the files are downloaded."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if "://" in str(value) else super().convert(value, param, ctx)


PATH = click.Path(exists=True, path_type=Path)
PATH_OR_URL = _Files(exists=True, path_type=Path)
NAME = click.option("--name", help="Name or org/name. An existing name gets a new version.")
ORGANISATION = click.option("--organisation", metavar="ORG", help="Owner, if you belong to several organisations.")
META = click.option(
    "--meta", "metadata", multiple=True, metavar="KEY=VALUE", help="Metadata field: a number, true, false or text."
)
UNSET = click.option(
    "--unset", multiple=True, metavar="KEY", help="Drop this metadata field of the previous version; repeatable."
)
ALLOW_STALE = click.option(
    "--allow-stale", is_flag=True, help="Register a fetched folder even if that drops the changes of a newer version."
)
SIGN = click.option(
    "--sign",
    type=PATH,
    metavar="KEY",
    help="Sign with this Ed25519 SSH key. For a key in ssh-agent, pass its .pub file.",
)
VISIBILITY = click.option(
    "--visibility",
    type=click.Choice([v.value for v in Visibility]),
    callback=lambda _context, _option, value: value and Visibility(value),
    help="Who can read it.  [default: private if its previous version or an input is, otherwise organisation]",
)


def selecting(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that select a folder's files. They are named like the client's arguments."""
    for option in (
        click.option("--follow-links", is_flag=True, help="Also register the content of links that leave the folder."),
        click.option(
            "--include", multiple=True, metavar="PATTERN", help="Register these files, even if they would be left out."
        ),
        click.option(
            "--exclude", multiple=True, metavar="PATTERN", help="Leave out these files or folders; repeatable."
        ),
    ):
        command = option(command)
    return command

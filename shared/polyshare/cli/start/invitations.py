"""`polyshare invite` and `polyshare join`."""

from __future__ import annotations

import os
import re
import sys

import click

from polyshare.cli.output import echo, echo_json
from polyshare.cli.stack_options import data_option, json_option
from polyshare.cli.start.login import print_login
from polyshare.client import Client
from polyshare.client.profile import keep_profile, profile_path, save_profile
from polyshare.client.trust import accept_invitation
from polyshare.core.advice import shell
from polyshare.core.domain.assets import MEMBER_ROLES
from polyshare.stack.embedded import inviter_token, keep_signers, make_profile
from polyshare.stack.folder import Layout, read_json


@click.command()
@click.argument("user")
@data_option
@click.option("--organisation", default="local", show_default=True, help="The organisation to join.")
@click.option(
    "--role",
    type=click.Choice(MEMBER_ROLES),
    default="publisher",
    show_default=True,
    help="The role in the organisation.",
)
@click.option("--days", type=click.FloatRange(0, 3650, min_open=True), default=90.0, help="Lifetime of the access.")
@json_option
def invite(user: str, data: str | None, organisation: str, role: str, days: float, as_json: bool) -> None:
    """Print a command that logs USER in to this registry. It works once, within a week."""
    layout = Layout.find(data)
    theirs = make_profile(layout, user, {organisation: role}, days * 86_400)
    # A server behind a router often can't reach its own public address.
    with Client(url=read_json(layout.settings)["functions_url"], token=inviter_token(layout)) as client:
        link = client.invitation(theirs["url"], token=theirs["token"])
    if as_json:
        echo_json({"link": link})
    else:
        echo(f"echo '{link}' | polyshare join")  # arguments are visible to other users of a machine


@click.command()
@json_option
def join(as_json: bool) -> None:
    """Log in to a registry with an invitation, and trust its ledger from now on.

    The command asks for the invitation's link, or reads it from standard input.
    Your earlier profile is kept in a file beside the new one.
    """
    path = profile_path(os.environ)
    line = click.prompt("link", err=True) if sys.stdin.isatty() else sys.stdin.readline()
    if path.exists() and sys.stdin.isatty() and not as_json:
        click.confirm(f"Replace your profile {path}? A copy is kept.", default=True, abort=True, err=True)
    profile = keep_signers(accept_invitation(_link_in(line)), read_json(path))
    kept = keep_profile(path)
    save_profile(path, profile)
    if as_json:
        joined = {"profile": str(path), "url": profile["url"], "organisation": profile["organisation"]}
        echo_json({**joined, "previous_profile": kept and str(kept)})
    else:
        print_login(profile, path)
        if kept:
            command = shell.set_variable("POLYSHARE_CONFIG", kept)
            echo(f"your earlier profile is kept; to use it:  {command}", err=True)


def _link_in(line: str) -> str:
    """Extract the link from a line of input.

    On Windows, `echo` in cmd keeps the quotes around the link, and PowerShell can put a byte order mark before it.
    """
    found = re.search(r"https?://[^\s'\"]+", line)
    return found[0] if found else line

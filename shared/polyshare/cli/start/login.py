"""`polyshare login` and `polyshare web`."""

from __future__ import annotations

import os
import sys
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from polyshare.cli.output import echo, echo_json, style
from polyshare.cli.stack_options import data_option, json_option
from polyshare.cli.use.trust import KEPT
from polyshare.client import Client, Profile
from polyshare.client.auth import open_link, sign_in
from polyshare.client.profile import profile_path, save_profile
from polyshare.core.advice import shell, systems
from polyshare.core.domain.assets import MEMBER_ROLES
from polyshare.errors import Invalid, printable
from polyshare.stack.embedded import ORGANISATION, ROLE, USER, keep_signers, make_profile
from polyshare.stack.folder import Layout, read_json
from polyshare.verify.ledger import read_trust_root, trust_root_document


@click.command()
@data_option
@click.option("--user", help="Your user name, on a registry of this machine.  [default: me]")
@click.option("--organisation", help="Your organisation.  [default: local]")
@click.option("--role", type=click.Choice(MEMBER_ROLES), help="Your role in it.  [default: admin]")
@click.option("--days", type=click.FloatRange(0, 3650, min_open=True), default=90.0, help="Lifetime of the token.")
@click.option("--url", help="A registry elsewhere, such as https://models.example.org")
@click.option("--token", help="Your token for it.  [default: sign in with your browser, or prompt]")
@click.option("--rpc", metavar="URL[,URL…]", help="Nodes of that registry's ledger, for verifying.")
@click.option(
    "--trust-root",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    metavar="FILE",
    help="The contracts of that ledger, from its operator. Assets are verified against them.",
)
@click.option(
    "--save", type=click.Path(dir_okay=False, path_type=Path), help="Save the profile here, not as your current one."
)
@json_option
def login(
    data: str | None,
    user: str | None,
    organisation: str | None,
    role: str | None,
    days: float,
    url: str | None,
    token: str | None,
    rpc: str | None,
    trust_root: Path | None,
    save: Path | None,
    as_json: bool,
) -> None:
    """Log in to a registry: saves its address and your token for the other commands."""
    path = save or profile_path(os.environ)
    if url is not None:
        if user or role:
            raise Invalid(
                "--user and --role work with a registry on this machine only: elsewhere your token says who you are"
            )
        profile: dict[str, Any] = _remote(Profile(url).url, token, organisation, path, rpc, trust_root)
    elif token is not None or rpc is not None or trust_root is not None:
        raise Invalid("--token, --rpc and --trust-root need --url: for a registry on this machine they are known")
    else:
        systems.require_linux("`polyshare login` without --url", systems.USE_A_REGISTRY)
        organisations = {organisation or ORGANISATION: role or ROLE}
        profile = make_profile(Layout.find(data), user or USER, organisations, days * 86_400)
        profile = keep_signers(profile, read_json(path))
    save_profile(path, profile)
    if as_json:
        echo_json({"profile": str(path), "url": profile["url"], "organisation": profile["organisation"]})
    elif save is not None:
        echo(f"saved; to use it:  {shell.set_variable('POLYSHARE_CONFIG', path)}")
    else:
        print_login(profile, path)


def print_login(profile: dict[str, Any], path: Path) -> None:
    echo(f"logged in at {profile['url'].removesuffix('/{function}')} ({path})")


def _remote(
    url: str, token: str | None, organisation: str | None, path: Path, rpc: str | None, trust_root: Path | None
) -> dict[str, Any]:
    """Log in to a registry on another machine, and return the new profile.

    The profile keeps the certificate authority and the trust root that an earlier login to the same URL has saved.
    """
    known = read_json(path)
    known = known if isinstance(known, dict) and known.get("url") == url else {}
    pinned, authority = known.get("ledger", {}), known.get("authority", "")
    if trust_root is not None:
        kept = {name: pinned[name] for name in KEPT if name in pinned}
        pinned = {**kept, **trust_root_document(read_trust_root(read_json(trust_root) or {}))}
    if rpc is not None:
        pinned = {**pinned, "rpc": rpc}
    registry = Profile(url, authority=authority)
    if known.get("allow_http") is True:
        registry = replace(registry, allow_http=True)
    registry.check_encrypted(url)
    try:
        access = {"token": token} if token is not None else _sign_in(registry)
    except click.Abort:
        if sys.stdin.isatty():
            raise
        raise Invalid("signing in needs a terminal: without one, pass your token with --token") from None
    with Client(replace(registry, token=access["token"])) as client:
        client.list(limit=1)  # so that a wrong address or token doesn't replace a good profile
    profile = {"url": url, **access, "organisation": organisation, "authority": authority, "ledger": pinned}
    return profile | {"allow_http": True} if registry.allow_http else profile


def _sign_in(registry: Profile) -> dict[str, Any]:
    """Get a token, and return it as fields of a profile.

    If the registry has an OpenID Connect issuer, the user signs in with a browser, here or on another device. Otherwise
    the user types the token.
    """

    def show(page: str, code: str) -> None:
        echo(f"open {page}", err=True)
        echo(f"and confirm the code {style(code, bold=True)}", err=True)

    with Client(registry) as client:
        issuer = client.issuer()
    if issuer is None:
        return {"token": click.prompt("token", hide_input=True, err=True)}
    registry.check_encrypted(issuer.url)
    address = registry.url.partition("/{")[0]
    asked = f"Sign in at {printable(issuer.url)}, and let the registry {address} act as you there?"
    click.confirm(asked, default=True, abort=True, err=True)
    return sign_in(issuer.url, issuer.client, issuer.scope, show)


@click.command()
@click.option("--print", "only_print", is_flag=True, help="Print the link, and open no browser.")
@json_option
def web(only_print: bool, as_json: bool) -> None:
    """Open the registry's page in a browser, signed in as you. The link works once, within two minutes."""
    with Client() as client:
        link = client.web_link()
    if as_json:
        echo_json({"url": link})
    elif only_print or not open_link(link):
        echo(link)

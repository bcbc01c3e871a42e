"""`polyshare token`: the tokens of machines, and the roles of people."""

from __future__ import annotations

import click

from polyshare.cli.output import Output, echo, echo_json, style, table, warn, when, with_json
from polyshare.cli.stack_options import json_option
from polyshare.client import Profile
from polyshare.client.auth import ProfileToken
from polyshare.core.api import ROLE_NAMES, MachineToken, People
from polyshare.core.domain.assets import MEMBER_ROLES
from polyshare.errors import Invalid

_organisation = click.option("--organisation", metavar="ORG", help="Organisation.  [default: your own]")


@click.group()
def token() -> None:
    """Print your token, manage tokens for machines such as a CI server, or lower a person's role.

    A machine's token has one role in one organisation, and expires.
    """


@token.command()
@click.argument("name")
@_organisation
@click.option(
    "--role",
    type=click.Choice(MEMBER_ROLES),
    default="publisher",
    show_default=True,
    help="The role in the organisation.",
)
@click.option(
    "--days",
    type=click.FloatRange(0, 366, min_open=True),
    default=90.0,
    show_default=True,
    help="Lifetime of the token.",
)
@click.option("--inbox", metavar="FOLDER", help="Instead of a role: only get a key that uploads to this inbox folder.")
@click.option("--for-organisation", is_flag=True, help="Keep the token valid when you leave. Only for admins.")
@with_json
def create(
    out: Output, name: str, organisation: str | None, role: str, days: float, inbox: str | None, for_organisation: bool
) -> None:
    """Create a token. It is shown once. Use it as POLYSHARE_TOKEN, with the registry's address as POLYSHARE_URL."""
    with out.client() as client:
        made = client.create_token(
            name,
            role=role,
            organisation=organisation,
            seconds=days * 86_400,
            inbox=inbox,
            for_organisation=for_organisation,
        )
    out.answer(made, lambda: echo(made.token))


@token.command("print")
@json_option
def print_(as_json: bool) -> None:
    """Print your own token, for curl and other HTTP clients. It is renewed first if it is about to expire."""
    if not (own := ProfileToken(Profile.read()).token()):
        raise Invalid("you have no token: run polyshare login")
    if as_json:
        echo_json({"token": own})
    else:
        echo(own)


@token.command("list")
@_organisation
@with_json
def list_(out: Output, organisation: str | None) -> None:
    """List your valid tokens. Admins see all tokens of the organisation."""
    with out.client() as client:
        found = client.tokens(organisation)
    rows = [(one.name, _may(one), _creator(one), when(one.at), when(one.expires)) for one in found.tokens]
    out.answer(found, lambda: table(["NAME", "ROLE", "BY", "SINCE", "UNTIL"], rows))


def _creator(token: MachineToken) -> str:
    return f"{token.by}, for {token.organisation}" if token.for_organisation else token.by


def _may(token: MachineToken) -> str:
    return f"upload to {token.inbox}/" if token.inbox else token.role


@token.command()
@click.argument("name")
@_organisation
@with_json
def revoke(out: Output, name: str, organisation: str | None) -> None:
    """Revoke a token, at once."""
    with out.client() as client:
        left = client.revoke_token(name, organisation)
    out.answer(left, lambda: echo(f"revoked {name}"))
    for warning in left.warnings:
        warn(warning)


@token.command()
@_organisation
@with_json
def people(out: Output, organisation: str | None) -> None:
    """List the people of an organisation, with their roles. Only for admins."""
    with out.client() as client:
        found = client.people(organisation)
    out.answer(found, lambda: _print_people(found))


@token.command("role")
@click.argument("person")
@click.argument("role", type=click.Choice(ROLE_NAMES), metavar="ROLE")
@_organisation
@click.option("--force", is_flag=True, help="Accept a person whose login the registry has not seen yet.")
@with_json
def set_role(out: Output, person: str, role: str, organisation: str | None, force: bool) -> None:
    """Lower PERSON to the ROLE publisher, auditor or reader, or remove them with none. Only for admins.

    This applies at once to all their logins, tokens, invitations and inbox keys. For a person who signs in with OpenID
    Connect, a higher ROLE lifts that limit.
    """
    with out.client() as client:
        found = client.set_role(person, role, organisation=organisation, force=force)
    out.answer(found, lambda: _print_people(found))


def _print_people(found: People) -> None:
    rows = [(one.name, one.role, when(one.logged_in) if one.logged_in else "") for one in found.people]
    table(["NAME", "ROLE", "LAST LOGIN"], rows)
    for warning in found.warnings:
        echo(f"{style('warning', fg='yellow', bold=True)}: {warning}", err=True)

"""The commands of `polyshare trust`, which manage the trust root: the trusted ledger, and the keys that sign it.

To pin a trust root is to save it in the user's profile.
"""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

import click
import msgspec

from polyshare.cli.output import Output, echo, fields, following, style, table, when, with_json
from polyshare.cli.use.trust_root import pinned, profile_with, read_trust
from polyshare.client.profile import profile_path, read_profile, template
from polyshare.client.trust import CheckpointMemory
from polyshare.core.domain.signature import fingerprint, parse_key
from polyshare.core.domain.trust_root import Log, TrustRoot
from polyshare.errors import Conflict, Misconfigured
from polyshare.stack.folder import write_json
from polyshare.verify.ledger import read_trust_root, trust_root_document

KEPT = ("rpc", "signers")  # fields of the profile's ledger that a registry doesn't know


@click.group()
def trust() -> None:
    """Choose the ledger and the keys that polyshare verify trusts."""


@trust.command()
@click.argument(
    "source", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path), metavar="[FILE]"
)
@with_json
def pin(out: Output, source: Path | None) -> None:
    """Trust the keys in FILE, or the keys that your registry publishes.

    Get FILE from a source other than the registry, such as its operator's website.
    """
    document = _document(read_trust(source)) if source else _from_registry(out)
    document["first_use"] = source is None
    path = profile_path(os.environ)
    saved = read_profile(path)  # after the request to the registry, which can renew the token in this file
    known = saved.get("ledger") or {}
    if source is None:
        _check_same_registry(path, saved, document)
    path.parent.mkdir(parents=True, exist_ok=True, mode=0o700)
    write_json(path, {**saved, "ledger": {**{name: known[name] for name in KEPT if name in known}, **document}})

    def print_text() -> None:
        _print(document)
        if source is None:
            echo(style("Trusted on first use: the registry itself sent these keys.", fg="yellow"))
            following("polyshare trust diff FILE    with a copy that you got in another way")

    out.answer(document, print_text)


@trust.command()
@click.argument("name")
@click.argument("key", type=click.Path(exists=True, dir_okay=False, path_type=Path), metavar="KEY.pub")
@with_json
def signer(out: Output, name: str, key: Path) -> None:
    """Require that assets are signed, and trust NAME's Ed25519 SSH key as a signer."""
    line = key.read_text("utf-8", "replace").strip()
    found = fingerprint(parse_key(line))
    saved = read_profile(profile_path(os.environ))
    if not saved.get("ledger"):
        raise Misconfigured("you trust no ledger yet: polyshare trust pin")
    signers = {**(saved["ledger"].get("signers") or {}), name: " ".join(line.split()[:2])}
    write_json(profile_path(os.environ), {**saved, "ledger": {**saved["ledger"], "signers": signers}})
    out.answer({"name": name, "key": found}, lambda: echo(f"{name} signs with {found}"))


@trust.command()
@click.argument("source", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path), metavar="[FILE")
@click.argument("name", required=False, metavar="ORIGIN]")
@click.option("--remove", is_flag=True, help="Accept no more deliveries of this origin. Imported models stay.")
@click.option("--organisation", help="Your own organisation, if you belong to several.")
@with_json
def origin(out: Output, source: Path | None, name: str | None, remove: bool, organisation: str | None) -> None:
    """Let your organisation import deliveries from another registry. Without arguments, list the trusted origins.

    FILE is that registry's trust root, and ORIGIN is the organisation there that makes the deliveries. Get FILE through
    a channel that you trust, and not with a delivery. Only admins can change the origins.
    """
    if (source is None) != (name is None) or (remove and source is None):
        raise click.UsageError("pass the origin's trust root and its organisation, as in: trust origin acme.json acme")
    with out.client() as client:
        if source is None or name is None:
            found = client.origins(organisation=organisation)
        else:
            found = client.trust_origin(source, name, trusted=not remove, organisation=organisation)
    rows = [(one.origin, one.ledger, one.by, when(one.at)) for one in found.origins]
    out.answer(found, lambda: table(["ORIGIN", "LEDGER", "TRUSTED BY", "SINCE"], rows) if rows else echo("none"))


@trust.command()
@click.option("--yes", is_flag=True, help="Don't ask for confirmation.")
@click.option(
    "--trust",
    "trust_file",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    metavar="FILE",
    help="A trust root's file, which is only read.  [default: the profile's]",
)
@with_json
def accept(out: Output, yes: bool, trust_file: Path | None) -> None:
    """Keep using a registry whose ledger was rewritten, such as by a restore from a backup.

    Ask its operator first: a restore loses records and revocations, and looks the same as a forgery. You keep trusting
    the same key and witnesses, and polyshare trust show lists each rewrite that you accepted. Running servers of the
    same user continue without a restart.
    """
    from polyshare.client import Client
    from polyshare.client.trust import accept_rewrite, find_rewrite

    with Client(profile_with(trust_file)) as client:
        rewrite = find_rewrite(client)
    if rewrite is None:
        out.answer({"accepted": False}, lambda: echo("nothing to accept: the ledger has all that you saw before"))
        return
    if rewrite.last_seen:
        echo(f"You last saw this ledger as of {when(rewrite.last_seen)}.", err=True)
    echo("It has lost entries. Assets, results and revocations may be missing.", err=True)
    if not yes:
        try:
            click.confirm("Has its operator confirmed a restore from a backup?", abort=True, err=True)
        except click.Abort as error:
            raise Conflict("nothing was accepted: confirm with --yes") from error
    accept_rewrite(rewrite)
    out.answer({"accepted": True, "log": rewrite.log}, lambda: echo("accepted; another rewrite is reported again"))


@trust.command()
@with_json
def show(out: Output) -> None:
    """Show the ledger and the keys that you trust. --json prints a file that others can pin."""
    root = pinned()
    if root is None:
        raise Misconfigured("you trust no ledger yet: polyshare trust pin")
    document = _document(root)
    accepted = CheckpointMemory(root.finality.key).accepted() if isinstance(root.finality, Log) else []

    def print_text() -> None:
        _print(document)
        for time in accepted:
            echo(style(f"You accepted a rewrite of this ledger on {when(time)}.", fg="yellow"))

    out.answer(document, print_text)


@trust.command()
@click.argument(
    "source", required=False, type=click.Path(exists=True, dir_okay=False, path_type=Path), metavar="[FILE]"
)
@with_json
def diff(out: Output, source: Path | None) -> int:
    """Compare your trust root with FILE, or with the registry's current one. Exit code 1 if they differ."""
    root = pinned()
    mine = _document(root) if root else {}
    other = _document(read_trust(source)) if source else _from_registry(out)
    names = [name for name in {**mine, **other} if name != "signers" or source]
    changed = [name for name in names if _comparable(mine.get(name)) != _comparable(other.get(name))]

    def print_text() -> None:
        if not changed:
            echo("no difference")
        for name in changed:
            echo(style(name, bold=True))
            echo(style(f"  - {json.dumps(mine.get(name))}", fg="red"))
            echo(style(f"  + {json.dumps(other.get(name))}", fg="green"))

    out.answer({"changed": changed, "trusted": mine, "other": other}, print_text)
    return 1 if changed else 0


def _check_same_registry(path: Path, saved: dict[str, Any], offered: dict[str, Any]) -> None:
    """Raises Conflict if the keys of the registry at POLYSHARE_URL would replace those of the profile's registry."""
    url, own_url = os.environ.get("POLYSHARE_URL"), saved.get("url")
    if not url or not own_url or template(url) == template(own_url):
        return
    if (saved.get("ledger") or {}).get("registry") != offered["registry"]:
        raise Conflict(
            f"{path} is the profile of another registry than POLYSHARE_URL:"
            " set POLYSHARE_CONFIG to a new file, and run polyshare trust pin"
        )


def _from_registry(out: Output) -> dict[str, Any]:
    with out.client() as client:
        return _document(read_trust_root(msgspec.to_builtins(client.trust_root())))


def _document(root: TrustRoot) -> dict[str, Any]:
    return trust_root_document(root)


def _comparable(value: Any) -> Any:
    """A field of a trust root without its `block`, which only says at which block the validators were read."""
    return {name: one for name, one in value.items() if name != "block"} if isinstance(value, dict) else value


def _print(document: dict[str, Any]) -> None:
    log, validators = document.get("log") or {}, document.get("validators") or {}
    fields(
        [
            ("ledger", f"chain {document['chain_id']}, registry {document['registry']}"),
            ("log", log.get("key")),
            *(("witness", key) for key in log.get("witnesses", ())),
            ("witnesses", f"{log['quorum']} must have signed" if log.get("witnesses") else None),
            *(("validator", address) for address in validators.get("addresses", ())),
            ("as of block", validators.get("block")),
            *(("signer", f"{name}  {key}") for name, key in document.get("signers", {}).items()),
        ]
    )

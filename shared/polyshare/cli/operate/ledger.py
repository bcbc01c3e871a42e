"""The commands of `polyshare ledger`, with which operators deploy the contracts and manage their writers and owner."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.output import Output, echo, echo_json, fields, following, with_json
from polyshare.client.profile import Profile
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Misconfigured
from polyshare.registry.ledger import Signer, find_signer, make_key
from polyshare.verify.ledger import (
    Nodes,
    Rpc,
    check_contracts,
    read_trust_root,
    registry_state,
    trust_root_document,
    validators_of,
)

if TYPE_CHECKING:
    from polyshare.registry.ledger import DeploymentStep


def _address(text: str) -> bytes:
    try:
        address = bytes.fromhex(text.removeprefix("0x"))
    except ValueError:
        address = b""
    if len(address) != 20 or not any(address):
        raise click.BadParameter(f"{text!r} is not an account address: write 0x and 40 hexadecimal digits")
    return address


_File = click.Path(dir_okay=False, path_type=Path)


def _options(*options: Callable[[Any], Any]) -> Callable[[Any], Any]:
    def add(command: Any) -> Any:
        for option in reversed(options):
            command = option(command)
        return command

    return add


_key = _options(
    click.option(
        "--key-file", type=_File, metavar="FILE", help="Signing key. Only its owner may have access to the file."
    ),
    click.option("--kms-key", metavar="ID", help="ID or ARN of a signing key in AWS KMS."),
)
_node = click.option(
    "--rpc",
    metavar="URL[,URL…]",
    envvar="POLYSHARE_LEDGER_RPC",
    show_envvar=True,
    help="Ledger nodes; the first that works is used.  [default: from your profile]",
)
_root = click.option(
    "--trust-root", type=_File, metavar="FILE", help="File written by deploy.  [default: from your profile]"
)
_yes = click.option("--yes", is_flag=True, help="Send the transactions. Without it, only list them.")


@click.group()
def ledger() -> None:
    """Manage a ledger's contracts, writers and owner."""


@ledger.command()
@_key
@with_json
def key(out: Output, key_file: Path | None, kms_key: str | None) -> None:
    """Show the account address of a key. Creates the key file if it doesn't exist."""
    made = key_file is not None and not kms_key and not key_file.exists()
    signer = make_key(key_file) if key_file is not None and made else _signer(key_file, kms_key)
    address = "0x" + signer.address.hex()
    if made:
        out.note(f"created {key_file}: keep a backup")
    out.answer({"address": address, "made": made}, lambda: echo(address))


@ledger.command()
@_node
@_key
@click.option(
    "--writer",
    "writers",
    type=_address,
    metavar="ADDRESS",
    multiple=True,
    help="Account that may write; repeatable.",
)
@click.option(
    "--out", "to", type=_File, metavar="FILE", help="Trust root file to write. If it exists, deploy to its registry."
)
@_yes
@with_json
def deploy(
    out: Output,
    rpc: str | None,
    key_file: Path | None,
    kms_key: str | None,
    writers: tuple[bytes, ...],
    to: Path | None,
    yes: bool,
) -> None:
    """Deploy the contracts that are missing on a chain. The key's account owns them."""
    from polyshare.registry.ledger import deploy_contracts, plan_deployment

    if to is not None and not to.absolute().parent.is_dir():
        raise click.BadParameter(f"the folder {to.parent} does not exist", param_hint="--out")
    signer = _signer(key_file, kms_key)
    known = _read_trust_root(to) if to is not None and to.exists() else None
    with _connect(rpc) as node:
        left = plan_deployment(node, signer.address, writers, known=known)
        root = left.trust_root
        _announce(out, node, signer, left.steps, yes)
        if yes:
            root = deploy_contracts(node, signer, writers, known=known, say=lambda what: out.note(f"  {what} …"))
        document = trust_root_document(replace(root, finality=root.finality or validators_of(node)))
    if yes and to is not None and known is None:
        _write_json(to, document)
    saved = str(to) if to is not None and (yes or known is not None) else None

    def print_text() -> None:
        if saved is not None:
            echo(f"trust root: {saved}")
            following(f"polyshare ledger show --rpc {rpc or node.url} --trust-root {saved}")
        elif yes or not left.steps:
            echo_json(document, indent=2)

    out.answer({**_done(left.steps, yes), "trust_root": document, "out": saved}, print_text)


@ledger.command()
@_node
@_root
@with_json
def show(out: Output, rpc: str | None, trust_root: Path | None) -> None:
    """Check the contracts' code, then show chain, registry, owner and writers."""
    from polyshare.registry.ledger import read_rights

    with _registry(rpc, trust_root) as (node, root):
        rights, state = read_rights(node, root.registry), registry_state(node, root.registry)
        url = node.url
    offered = "0x" + rights.pending_owner.hex() if rights.pending_owner else None
    found = {
        "node": url,
        "chain_id": root.chain_id,
        "block": state.block,
        "registry": "0x" + root.registry.hex(),
        "records": state.count,
        "owner": "0x" + rights.owner.hex(),
        "pending_owner": offered,
    }
    writers = None if rights.writers is None else ["0x" + writer.hex() for writer in rights.writers]

    def print_text() -> None:
        shown = ["unknown: this node can't search all blocks"] if writers is None else writers or ["none"]
        fields([*((name.replace("_", " "), found[name]) for name in found), *(("writer", writer) for writer in shown)])

    out.answer({**found, "writers": writers}, print_text)


def _allowing(name: str, allowed: bool, text: str) -> None:
    @ledger.command(name, help=text)
    @click.argument("writers", type=_address, nargs=-1, required=True, metavar="ADDRESS…")
    @_node
    @_root
    @_key
    @_yes
    @with_json
    def command(out: Output, writers: tuple[bytes, ...], **chosen: Any) -> None:
        from polyshare.registry.ledger import allowing

        _change(out, lambda node, registry, by: allowing(node, registry, by, writers, allowed), **chosen)


_allowing("allow", True, "Let accounts write to the ledger. Only the owner can do this.")
_allowing("forbid", False, "Stop accounts from writing to the ledger. Only the owner can do this.")


@ledger.command()
@click.argument("to", type=_address, metavar="ADDRESS")
@_node
@_root
@_key
@_yes
@with_json
def transfer(out: Output, to: bytes, **chosen: Any) -> None:
    """Offer the registry to a new owner. You remain the owner until they accept."""
    from polyshare.registry.ledger import transferring

    _change(out, lambda node, registry, by: transferring(node, registry, by, to), **chosen)


@ledger.command()
@_node
@_root
@_key
@_yes
@with_json
def accept(out: Output, **chosen: Any) -> None:
    """Accept ownership of a registry that was offered to your key's account."""
    from polyshare.registry.ledger import accepting

    _change(out, accepting, **chosen)


def _change(
    out: Output,
    find: Callable[[Rpc, bytes, bytes], Sequence[DeploymentStep]],
    *,
    rpc: str | None,
    trust_root: Path | None,
    key_file: Path | None,
    kms_key: str | None,
    yes: bool,
) -> None:
    """List the steps that `find` returns. With `yes`, run them."""
    from polyshare.registry.ledger import send_deployment

    signer = _signer(key_file, kms_key)
    with _registry(rpc, trust_root) as (node, root):
        steps = find(node, root.registry, signer.address)
        _announce(out, node, signer, steps, yes)
        if yes:
            for step in steps:
                out.note(f"  {step.what} …")
                send_deployment(node, signer, root.chain_id, step)
    out.answer(_done(steps, yes), lambda: None)


def _done(steps: Sequence[DeploymentStep], yes: bool) -> dict[str, Any]:
    return {"done": yes or not steps, "steps": [step.what for step in steps]}


def _announce(out: Output, node: Rpc, signer: Signer, steps: Sequence[DeploymentStep], yes: bool) -> None:
    """Print the steps, the node and the signing account."""
    if not steps:
        out.note("nothing to do")
        return
    out.note(f"on {node.url}, signed by 0x{signer.address.hex()}:")
    if not yes:
        for step in steps:
            out.note(f"  {step.what}")
        out.note("nothing was sent: run again with --yes")


@contextmanager
def _registry(rpc: str | None, trust_root: Path | None) -> Iterator[tuple[Rpc, TrustRoot]]:
    """Connect to a deployed ledger. Each node is checked before use."""
    if trust_root is not None:
        root: TrustRoot | None = _read_trust_root(trust_root)
    else:
        root = Profile.read().trust_root()
    if root is None:
        raise Misconfigured("no ledger is configured: pass --trust-root with the file written by deploy")
    with _connect(rpc, lambda node: check_contracts(node, root)) as node:
        yield node, root


@contextmanager
def _connect(rpc: str | None, admit: Callable[[Rpc], object] | None = None) -> Iterator[Rpc]:
    if rpc is None:
        rpc = Profile.read().rpc
    with Nodes(rpc or "", admit=admit) as node:
        node.height()  # selects a node
        yield node


def _signer(key_file: Path | None, kms_key: str | None) -> Signer:
    signer = find_signer(str(key_file) if key_file else None, kms_key)
    if signer is None:
        raise click.UsageError("a signing key is missing: pass --key-file or --kms-key")
    return signer


def _read_trust_root(path: Path) -> TrustRoot:
    try:
        document = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
        raise Misconfigured(f"{path} can't be read as a trust root: {error}") from error
    return read_trust_root(document)


def _write_json(path: Path, document: object) -> None:
    draft = path.with_name(f".{path.name}.{os.getpid()}")
    draft.write_text(json.dumps(document, indent=2) + "\n")
    draft.replace(path)

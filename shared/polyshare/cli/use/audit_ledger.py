"""The command `polyshare audit-ledger`, which compares the registry's list of records with the ledger."""

from __future__ import annotations

import click

from polyshare.cli.output import Output, echo, fields, mark, when, with_json
from polyshare.errors import Misconfigured
from polyshare.verify import prove_with


@click.command()
@click.option("--rpc", metavar="URL", help="Read the ledger from this node, not through the registry.")
@with_json
def audit_ledger(out: Output, rpc: str | None) -> int:
    """Check that the registry shows all records of its ledger, and no others.

    Compares the ledger's hash chain with the registry's lists, and with the last audit: run it regularly to notice a
    rewritten ledger. Exit code 1 if something is wrong.
    """
    from polyshare.client.trust import audit_registry

    with out.client() as client:
        root = client.trusted().trust_root()
        if root is None:
            raise Misconfigured("you trust no ledger yet: polyshare trust pin")
        if rpc:
            found = audit_registry(client, root, lambda address: prove_with(rpc, root, address), f"the node {rpc}")
        else:
            found = audit_registry(client, root, lambda address: client.prove("0x" + address.hex()))

    def print_text() -> None:
        for problem in found.problems:
            echo(f"  {mark('✗', 'red')} {problem}")
        if not found.problems:
            echo(f"  {mark('✓', 'green')} the registry shows all {found.count} records of its ledger")
        fields([("head", found.head), ("as of", when(found.time)), ("vouched for by", found.vouched)])

    out.answer(found, print_text)
    return 1 if found.problems else 0

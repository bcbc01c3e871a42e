"""The commands `polyshare list`, `polyshare show` and `polyshare lineage`."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import Any

import click
import msgspec

from polyshare.cli.document import describe, print_lineage, withdrawal_of
from polyshare.cli.find.overview import print_overview
from polyshare.cli.output import (
    Output,
    cut,
    echo,
    heading,
    label,
    next_page,
    show_value,
    style,
    table,
    when,
    with_json,
)
from polyshare.cli.share.aliases import current_aliases
from polyshare.core.api import Listed
from polyshare.core.domain.assets import COMPLETE
from polyshare.errors import printable


@click.command("list")
@click.argument("words", required=False)
@click.option(
    "--kind", type=click.Choice(["dataset", "model", "imported_model", "translation"]), help="Only this kind."
)
@click.option("--organisation", metavar="ORG", help="Only assets of this organisation.")
@click.option("--name", help="Only the versions of this name.")
@click.option(
    "--where", multiple=True, metavar="'NAME>VALUE'", help="Filter by metadata, metrics or parameters; repeatable."
)
@click.option("--sort", metavar="NAME[:asc]", help="Sort by a number, the largest first.")
@click.option("--show", multiple=True, metavar="NAME", help="Show this field too; repeatable.")
@click.option("--sha256", metavar="HEX", help="Only assets that contain a file with this SHA-256.")
@click.option("--limit", type=click.IntRange(1, 100), default=50, show_default=True, help="Assets per page.")
@click.option("--cursor", help="Show the next page: the cursor printed after the previous one.")
@with_json
def list_(
    out: Output,
    words: str | None,
    kind: str | None,
    organisation: str | None,
    name: str | None,
    where: tuple[str, ...],
    sort: str | None,
    show: tuple[str, ...],
    sha256: str | None,
    limit: int,
    cursor: str | None,
) -> None:
    """List the assets that you can read, newest first. WORDS is an alias, a part of a name, or ORG/PART."""
    chosen: dict[str, Any] = {"kind": kind, "organisation": organisation, "name": name, "where": where, "sort": sort}
    chosen |= {"show": show, "sha256": sha256, "limit": limit}
    with out.client() as client:
        found = client.list(q=words or None, cursor=cursor, **chosen)

    def print_text() -> None:
        if not found.assets:
            echo("no assets found")
            return
        columns = list(dict.fromkeys(field for a in found.assets for field in a.fields))
        rows = [_row(asset, columns) for asset in found.assets]
        table(["NAME", "KIND", "STATE", "VISIBILITY", "REGISTERED", "ID", *columns], rows)
        if found.notice:
            echo(f"{style('note', fg='yellow')}: {found.notice}")
        if found.cursor:
            next_page("list", words, **chosen, cursor=found.cursor)
        if found.truncated:
            cut(f"a sorted list has only its first {len(rows)} assets; narrow it with --where")

    out.answer(found, print_text)


def _row(asset: Listed, columns: Sequence[str]) -> list[str]:
    """An asset's line in the list. `columns` are the fields of metadata that the search named."""
    unnamed = f"ONNX of {asset.translation_of}" if asset.translation_of else "(unnamed)"
    name = label(asset.organisation, asset.name, asset.version, unnamed)
    if withdrawal := withdrawal_of(asset):
        state = withdrawal
    elif asset.cancelled:
        state = "cancelled"
    elif asset.skipped and asset.state in COMPLETE:
        state = asset.skipped
    else:
        state = asset.state
    rounded = msgspec.structs.replace(asset, fields={field: show_value(one) for field, one in asset.fields.items()})
    values = [rounded.labelled_fields().get(field, "–") for field in columns]
    return [name, asset.kind.replace("_", " "), state, asset.visibility, when(asset.created), asset.id, *values]


@click.command()
@click.argument("ref")
@click.option("--hashes", is_flag=True, help="Also show the digests of the files, and the contract on the ledger.")
@click.option("--files", is_flag=True, help="Only list all files, in the form of sha256sum.")
@with_json
def show(out: Output, ref: str, hashes: bool, files: bool) -> None:
    """Show an asset: its state, scores, inputs, ONNX translation and files.

    REF is org/name for the newest version, org/name@3, org/name@alias, or a UUID.
    """
    if files:
        _list_files(out, ref)
        return

    with out.client() as client:
        document = client.document(ref)
        moves = client.aliases(document.id).moves if document.name else []
        aliases = current_aliases(moves, document.id)
        if not out.as_json:
            print_overview(client, document, aliases, hashes=hashes)
            return
        contract = client.contract(document.id)
        conformance = client.conformance(document.id)
    out.answer({"asset": document, "contract": contract, "aliases": aliases, "conformance": conformance}, lambda: None)


def _list_files(out: Output, ref: str) -> None:
    with out.client() as client:
        found = client.files(ref)
        lines = (f"{file.sha256}  {printable(file.path)}\n" for file in found)
        if out.as_json:
            out.answer([{"path": file.path, "size": file.size, "sha256": file.sha256} for file in found], lambda: None)
        elif sys.stdout.isatty():
            click.echo_via_pager(lines)
        else:
            sys.stdout.writelines(lines)


@click.command()
@click.argument("ref")
@with_json
def lineage(out: Output, ref: str) -> None:
    """Show what an asset was made from, and what was made from it."""
    with out.client() as client:
        found = client.lineage(ref)

    def print_text() -> None:
        print_lineage(found)
        if found.children:
            heading("made from it")
            for child in found.children:
                echo(f"  {describe(child, found)}")
        if found.truncated:
            cut("there are more ancestors or children; polyshare lineage of an ancestor continues there")

    out.answer(found, print_text)

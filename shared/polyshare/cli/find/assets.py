"""list, show and lineage."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import click

from polyshare.api import Listed
from polyshare.cli.attestations import print_attestations
from polyshare.cli.document import describe, print_document, print_lineage
from polyshare.cli.output import (
    Output,
    cut,
    echo,
    fields,
    following,
    heading,
    label,
    next_page,
    style,
    table,
    when,
    with_json,
)
from polyshare.cli.share.aliases import current_aliases
from polyshare.domain.manifest import LIST
from polyshare.errors import NotFound, printable
from polyshare.verify.document import files_of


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
@click.option("--sha256", metavar="HEX", help="Assets with this file: the value that sha256sum prints.")
@click.option("--limit", type=click.IntRange(1, 100), default=50, show_default=True, help="Assets per page.")
@click.option("--cursor", help="Continue a list: the last page ends with its cursor.")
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
    """List the assets that you can read, newest first. WORDS filters them by name."""
    chosen: dict[str, Any] = {"kind": kind, "organisation": organisation, "name": name, "where": where, "sort": sort}
    chosen |= {"show": show, "sha256": sha256, "limit": limit}
    with out.client() as client:
        found = client.list(q=words, cursor=cursor, **chosen)

    def print_text() -> None:
        if not found.assets:
            echo("none")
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
    unnamed = f"of {asset.translation_of}" if asset.translation_of else "(unnamed)"
    name = label(asset.organisation, asset.name, asset.version, unnamed)
    if asset.revoked:
        state = "revoked"
    elif asset.erased:
        state = "erased"
    else:
        state = asset.state
    values = [asset.labelled_fields().get(field, "–") for field in columns]
    return [name, asset.kind.replace("_", " "), state, asset.visibility, when(asset.created), asset.id, *values]


@click.command()
@click.argument("ref")
@click.option("--files", is_flag=True, help="Only list all files, in the form of sha256sum.")
@click.option("--kserve", is_flag=True, help="Only print a manifest for KServe, which serves the ONNX translation.")
@with_json
def show(out: Output, ref: str, files: bool, kserve: bool) -> None:
    """Show an asset, the state of its contract on the ledger, and who repeated its training."""
    if files:
        _list_files(out, ref)
        return
    if kserve:
        _print_manifest(out, ref)
        return

    with out.client() as client:
        document = client.document(ref)
        contract = client.contract(document.id)
        moves = client.aliases(document.id).moves if document.name else []
        conformance = None
        with suppress(NotFound):  # a registry of 2ee372d lacks the route
            conformance = client.conformance(document.id) if out.as_json else None
    aliases = current_aliases(moves, document.id)

    def print_text() -> None:
        print_document(document, aliases)
        heading("on the ledger")
        fields(
            [
                ("anchored", f"yes, at block {contract.block}" if contract.anchored else "not yet"),
                ("commitment", contract.commitment),
                ("metadata root", contract.metadata_root),
                ("parents", ", ".join(contract.parents) or None),
                ("supersedes", contract.supersedes),
                ("environment", contract.environment),
                ("opset", contract.opset),
                ("result", contract.result),
                ("revocation", contract.revocation),
            ]
        )
        listed = files_of(document)
        if listed:
            heading("files")
            shown = [] if any(file.path == LIST for file in listed) else listed[:50]
            if shown:
                table(["SIZE", "DIGEST", "PATH"], [(f.size, f.digest[:23] + "…", f.path) for f in shown])
            if len(shown) < len(listed):
                echo(f"polyshare show {document.id} --files lists all")
        if document.attestations:
            print_attestations(document)
        if document.state != "failed" and listed:
            following(f"polyshare fetch {document.id}")

    out.answer({"asset": document, "contract": contract, "aliases": aliases, "conformance": conformance}, print_text)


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


def _print_manifest(out: Output, ref: str) -> None:
    from polyshare.client.integrations.export import manifest

    with out.client() as client:
        text = manifest(client, ref)

    def print_text() -> None:
        for line in text.splitlines():
            echo(line)

    out.answer({"manifest": text}, print_text)


@click.command()
@click.argument("ref")
@with_json
def lineage(out: Output, ref: str) -> None:
    """Show what an asset was made from, and what was made from it."""
    with out.client() as client:
        found = client.lineage(ref)

    def print_text() -> None:
        print_lineage(found.assets, found.address)
        if found.children:
            heading("made from it")
            for child in found.children:
                echo(f"  {describe(child)}")
        if found.truncated:
            cut("there are more ancestors or children; polyshare lineage of an ancestor continues there")

    out.answer(found, print_text)

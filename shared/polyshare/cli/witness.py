"""witness: others who sign the checkpoints of a registry's log, and a witness to run for other registries."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from polyshare.cli.output import Output, echo, following, table, with_json

_data = click.option(
    "--data", metavar="DIR", help="The data folder.  [default: $POLYSHARE_DATA, else ~/.local/share/polyshare]"
)


@click.group()
def witness() -> None:
    """Have others sign this registry's ledger, so that its history can't be rewritten unnoticed.

    Any witness of public transparency logs works (https://c2sp.org/tlog-witness).
    """


@witness.command()
@click.argument("url")
@click.argument("key")
@_data
@with_json
def add(out: Output, url: str, key: str, data: str | None) -> None:
    """Ask the witness at URL to sign from now on. KEY is its verifier key.

    The witness must know this registry's log: polyshare trust show prints its key.
    """
    from polyshare.errors import Invalid
    from polyshare.ledger.embedded.log import Witness
    from polyshare.ledger.embedded.node import NodeFolder
    from polyshare.ledger.proofs.notes import VerifierKey
    from polyshare.stack.layout import Layout

    if not url.startswith(("http://", "https://")):
        raise Invalid(f"{url} is not the URL of a witness")
    log = NodeFolder.of(Layout.find(data).data).log
    added = Witness(url.rstrip("/").removesuffix("/add-checkpoint"), VerifierKey(key))
    log.set_witnesses([*(one for one in log.witnesses() if one.key.key != added.key.key), added])

    def print_text() -> None:
        echo(f"{added.key.name} signs from the next proof on")
        following("polyshare trust pin    to require its signature")

    out.answer({"url": added.url, "key": added.key.text}, print_text)


@witness.command("list")
@_data
@with_json
def list_(out: Output, data: str | None) -> None:
    """List the witnesses of this registry."""
    from polyshare.ledger.embedded.node import NodeFolder
    from polyshare.stack.layout import Layout

    found = NodeFolder.of(Layout.find(data).data).log.witnesses()
    rows = [{"url": one.url, "key": one.key.text} for one in found]
    out.answer(rows, lambda: table(["URL", "KEY"], [list(row.values()) for row in rows]) if rows else echo("none"))


@witness.command()
@click.argument("url")
@_data
@with_json
def remove(out: Output, url: str, data: str | None) -> None:
    """No longer ask the witness at URL."""
    from polyshare.ledger.embedded.node import NodeFolder
    from polyshare.stack.layout import Layout

    log = NodeFolder.of(Layout.find(data).data).log
    left = [one for one in log.witnesses() if one.url != url.rstrip("/")]
    log.set_witnesses(left)
    out.answer({"witnesses": [one.url for one in left]}, lambda: None)


@witness.command()
@click.argument("logs", nargs=-1, required=True, metavar="LOG_KEY…")
@click.option("--folder", type=click.Path(file_okay=False, path_type=Path), default="witness", show_default=True)
@click.option("--name", default="polyshare-witness", show_default=True, help="A name for the verifier key.")
@click.option("--host", default="127.0.0.1", show_default=True)
@click.option("--port", type=click.IntRange(0, 65535), default=8090, show_default=True)
@with_json
def run(out: Output, logs: tuple[str, ...], folder: Path, name: str, host: str, port: int) -> None:
    """Sign the checkpoints of other registries' logs, if they only ever extend them.

    The folder has the key and what was signed last: keep it, a witness that forgets can be deceived.
    """
    from polyshare.ledger.embedded.witness import Signer, serve
    from polyshare.ledger.proofs.notes import VerifierKey

    signer = Signer(folder, name, [VerifierKey(log) for log in logs])
    with serve(signer, host, port) as server:
        url = f"http://{host}:{server.server_port}"

        def print_text() -> None:
            echo(f"witness at {url}")
            echo(f"its key: {signer.key.text}")

        out.answer({"url": url, "key": signer.key.text}, print_text)
        sys.stdout.flush()
        try:
            server.serve_forever()
        except KeyboardInterrupt:
            echo()

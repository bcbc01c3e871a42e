"""The commands of `polyshare witness`, which manage this registry's witnesses, or run one for other registries.

A witness is an independent server that signs the ledger's log, so that the operator can't rewrite it unnoticed.
"""

from __future__ import annotations

import sys
import time
from pathlib import Path

import click

from polyshare.cli.output import Output, echo, following, table, with_json
from polyshare.cli.stack_options import data_option
from polyshare.errors import Invalid, NotFound
from polyshare.stack.folder import Layout
from polyshare.verify.ledger import VerifierKey


@click.group()
def witness() -> None:
    """Have others sign this registry's ledger, so that its history can't be rewritten unnoticed.

    Any witness of public transparency logs works (https://c2sp.org/tlog-witness).
    """


@witness.command()
@click.argument("url")
@click.argument("key")
@data_option
@with_json
def add(out: Output, url: str, key: str, data: str | None) -> None:
    """Ask the witness at URL to sign from now on. KEY is its verifier key.

    The witness must know this registry's log: polyshare trust show prints its key.
    """
    from polyshare.registry.ledger import NodeFolder, Witness

    if not url.startswith(("http://", "https://")):
        raise Invalid(f"{url} is not the URL of a witness")
    log = NodeFolder.of(Layout.find(data).data).log
    added = Witness(_base_of(url), VerifierKey(key))
    log.set_witnesses([*(one for one in log.witnesses() if one.key.key != added.key.key), added])

    def print_text() -> None:
        echo(f"{added.key.name} signs from the next proof on")
        following("polyshare trust pin    to require its signature")

    out.answer({"url": added.url, "key": added.key.text}, print_text)


@witness.command("list")
@data_option
@with_json
def list_(out: Output, data: str | None) -> None:
    """List the witnesses of this registry, and whether each signs its log."""
    from polyshare.registry.ledger import NodeFolder

    found = NodeFolder.of(Layout.find(data).data).log.ask_witnesses()
    rows = [{"url": one.url, "key": one.key.text, "state": standing} for one, standing in found]

    def print_text() -> None:
        if rows:
            table(["URL", "KEY", "STATE"], [list(row.values()) for row in rows])
        else:
            echo("none")

    out.answer(rows, print_text)


@witness.command("new-log")
@data_option
@with_json
def new_log(out: Output, data: str | None) -> None:
    """Replace this registry's log, if witnesses no longer sign it after a restore. Stop the registry first.

    Every witness and every client then has to accept the new log, so that nobody misses that entries were lost.
    """
    from polyshare.registry.ledger import NodeFolder
    from polyshare.stack.embedded import hold_data_folder

    layout = Layout.find(data)
    if not layout.trust_root.exists():
        raise Invalid(f"there is no registry in {layout.data}: set its folder with --data")
    log = NodeFolder.of(layout.data).log
    with hold_data_folder(layout):
        log.replace(int(time.time()))

    def print_text() -> None:
        echo(f"the new log: {log.key.text}")
        echo("1. Have each witness sign this key instead of the old one (polyshare witness run KEY).")
        echo("2. Start the registry. polyshare witness list shows which witnesses sign.")
        echo("3. Have each user run polyshare trust accept.")
        echo("4. Publish the new trust root, from polyshare trust show --json.")

    out.answer({"key": log.key.text}, print_text)


@witness.command()
@click.argument("url")
@data_option
@with_json
def remove(out: Output, url: str, data: str | None) -> None:
    """Stop asking the witness at URL for signatures."""
    from polyshare.registry.ledger import NodeFolder

    log = NodeFolder.of(Layout.find(data).data).log
    known = log.witnesses()
    left = [one for one in known if one.url != _base_of(url)]
    if len(left) == len(known):
        raise NotFound(f"{url} is not a witness of this registry: polyshare witness list shows their URLs")
    log.set_witnesses(left)
    out.answer({"witnesses": [one.url for one in left]}, lambda: None)


@witness.command()
@click.argument("logs", nargs=-1, required=True, metavar="LOG_KEY…")
@click.option(
    "--folder",
    type=click.Path(file_okay=False, path_type=Path),
    default="witness",
    show_default=True,
    help="The folder for the key and the checkpoints.",
)
@click.option("--name", default="polyshare-witness", show_default=True, help="A name for the verifier key.")
@click.option("--host", default="127.0.0.1", show_default=True, help="The address to listen on.")
@click.option("--port", type=click.IntRange(0, 65535), default=8090, show_default=True, help="The port to listen on.")
@with_json
def run(out: Output, logs: tuple[str, ...], folder: Path, name: str, host: str, port: int) -> None:
    """Sign the checkpoints of other registries' logs, if they only ever extend them.

    Keep the folder: it holds the key and the last signed checkpoints. Without those, a witness can be deceived.
    """
    from polyshare.stack.ledger import WitnessSigner, serve_witness

    signer = WitnessSigner(folder, name, [VerifierKey(log) for log in logs])
    with serve_witness(signer, host, port) as server:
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


def _base_of(url: str) -> str:
    """A witness's URL without the path of its one route, which some operators publish with it."""
    return url.rstrip("/").removesuffix("/add-checkpoint")

"""Commands of the embedded stack: up, down, rebuild, service."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.output import Bars, echo, echo_json, style
from polyshare.errors import Unavailable

if TYPE_CHECKING:
    from polyshare.stack.embedded.caddy import Address
    from polyshare.stack.embedded.up import Running

_data = click.option(
    "--data", metavar="DIR", help="The data folder.  [default: $POLYSHARE_DATA, else ~/.local/share/polyshare]"
)
_json = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def _served(command: Callable[..., None]) -> Callable[..., None]:
    """Options for where a registry is reached: the arguments `port` and `address`."""

    @click.option(
        "--port", type=click.IntRange(1, 65535), help="The registry's port.  [default: 8080, or the next free one]"
    )
    @click.option("--host", metavar="NAME", help="Serve other machines too, with HTTPS: the name of this one.")
    @click.option("--https-port", type=click.IntRange(1, 65535), default=443, show_default=True, help="With --host.")
    @click.option(
        "--certificate",
        default="acme",
        show_default=True,
        metavar="acme|internal|CERT,KEY",
        help="With --host: from a public authority, from an own one for a local network, or two files.",
    )
    @wraps(command)
    def act(host: str | None, https_port: int, certificate: str, **others: Any) -> None:
        from polyshare.stack.embedded.caddy import Address

        command(address=None if host is None else Address(host, https_port, certificate), **others)

    return act


@click.command()
@_data
@_served
@click.option("--detach", is_flag=True, help="Run in the background, until polyshare down.")
@_json
def up(data: str | None, port: int | None, address: Address | None, detach: bool, as_json: bool) -> None:
    """Run a complete registry on this machine: object store, ledger, database, functions and job runner."""
    from polyshare.ledger.embedded.anvil import ensure_anvil
    from polyshare.stack.embedded.up import up as run
    from polyshare.stack.embedded.up import up_detached
    from polyshare.stack.layout import Layout

    layout = Layout.find(data)
    ensure_anvil(None if as_json else Bars())
    if detach:
        _announce(up_detached(layout, port, address), layout.data, as_json, detached=True)
        return
    if not as_json:
        echo(f"starting in {layout.data} …", err=True)
    run(
        layout,
        port,
        address,
        say=_ignore if as_json else _log,
        ready=lambda running: _announce(running, layout.data, as_json, detached=False),
    )
    if not as_json:
        echo("stopped", err=True)


@click.command()
@_data
@_json
def down(data: str | None, as_json: bool) -> None:
    """Stop the registry that runs in the background, and remove erased data from the disk."""
    from polyshare.stack.embedded.up import down as end
    from polyshare.stack.layout import Layout

    layout = Layout.find(data)
    ended = end(layout, _ignore if as_json else _log)
    if as_json:
        echo_json({"ended": ended, "data": str(layout.data)})
    else:
        echo(f"stopped {layout.data}" if ended else f"no registry is running in {layout.data}")


@click.command()
@_data
@_json
def rebuild(data: str | None, as_json: bool) -> None:
    """Rebuild the database from the object store and the ledger. Stop the registry first."""
    from polyshare.stack.embedded.rebuild import rebuild_database
    from polyshare.stack.layout import Layout

    layout = Layout.find(data)
    counts = rebuild_database(layout, say=_ignore if as_json else _log)
    if as_json:
        echo_json(counts)
    else:
        echo(", ".join(f"{name}: {count}" for name, count in counts.items()))
        echo("the database is rebuilt; start the registry with polyshare up")


@click.group()
def service() -> None:
    """Run the registry as a service of this machine, with systemd."""


@service.command()
@_data
@_served
@click.option("--print", "only_print", is_flag=True, help="Print the unit file, and install nothing.")
@_json
def install(data: str | None, port: int | None, address: Address | None, only_print: bool, as_json: bool) -> None:
    """Start the registry now and with the machine. As root, it gets a user and /var/lib/polyshare of its own."""
    from polyshare.stack.embedded.service import Service, default_data

    wanted = Service(default_data(data), port, address)
    path = None if only_print else wanted.install()
    if as_json:
        echo_json({"unit": wanted.unit(), "path": None if path is None else str(path)})
    elif path is not None:
        echo(f"{path} is installed; its log: journalctl -u polyshare")
    else:
        for line in wanted.unit().splitlines():
            echo(line)


@service.command()
@_json
def remove(as_json: bool) -> None:
    """Stop the registry, and don't start it with the machine. Its data stay."""
    from polyshare.stack.embedded.service import remove as run

    removed = run()
    if as_json:
        echo_json({"removed": removed})
    else:
        echo("removed" if removed else "there is no such service")


def _announce(running: Running, data: Path, as_json: bool, *, detached: bool) -> None:
    sandbox, notice = _sandbox()
    if notice:
        echo(style("warning: ", fg="yellow", bold=True) + notice[0], err=True)
        for line in notice[1:]:
            echo(f"  {line}", err=True)
    if as_json:
        known = {"url": running.url, "profile": running.profile, "data": str(data), "pid": running.pid}
        echo_json({**known, "sandbox": sandbox})
        return
    option = "" if data == _default_data() else f" --data {data}"
    echo(style(f"polyshare is up at {running.url}", fg="green", bold=True))
    if running.current:
        echo(f"  you are {running.user}, admin of {running.organisation} (profile: {running.profile})")
    else:
        echo("  you are logged in to another registry; to use this one:")
        echo(f"    export POLYSHARE_CONFIG={running.profile}")
    echo("  first step:    polyshare dataset add FOLDER --name NAME")
    echo("  in a browser:  polyshare web")
    echo("  another user:  polyshare invite NAME" + option)
    echo(f"  stop it:       {'polyshare down' + option if detached else 'Ctrl-C'}")
    echo(f"  logs:          {data / 'log'}")


def _sandbox() -> tuple[str | None, list[str]]:
    """The name of the jobs' sandbox, if one works, and the lines of a warning, unless it is bubblewrap."""
    from polyshare.sandbox.choose import choose
    from polyshare.sandbox.isolation.container import Container

    try:
        sandbox = choose("uv:")
        name = sandbox.name
    except Unavailable as error:
        return None, error.message.replace(":  ", ":\n").splitlines()
    if isinstance(sandbox, Container):
        return name, [f"bubblewrap does not work here, so jobs run in {name}: see polyshare doctor"]
    return name, []


def _default_data() -> Path:
    from polyshare.stack.layout import Layout

    return Layout.find().data


def _log(text: str) -> None:
    echo(f"{time.strftime('%H:%M:%S')} {text}", err=True)


def _ignore(text: str) -> None:
    pass

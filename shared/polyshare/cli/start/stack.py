"""The commands `polyshare up` and `polyshare down`, which start and stop a whole registry on this machine."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.output import Bars, echo, echo_json, style
from polyshare.cli.stack_options import data_option, json_option, reporter, served
from polyshare.core.advice import shell
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.errors import PolyshareError, Unavailable
from polyshare.stack.folder import Layout
from polyshare.stack.ledger import ensure_anvil

if TYPE_CHECKING:
    from polyshare.stack.embedded import Running, SiteAddress


@click.command()
@data_option
@served
@click.option("--detach", is_flag=True, help="Run in the background, until polyshare down.")
@json_option
def up(data: str | None, port: int | None, address: SiteAddress | None, detach: bool, as_json: bool) -> None:
    """Run a complete registry on this machine: object store, ledger, database, functions and job runner."""
    from polyshare.stack.embedded import run_stack, up_detached

    layout = Layout.find(data)
    ensure_anvil(None if as_json else Bars())
    if detach:
        running = up_detached(layout, port, address, say=reporter(as_json))
        _announce(running, layout.data, as_json, detached=True)
        return
    if not as_json:
        echo(f"starting in {layout.data} …", err=True)
    run_stack(
        layout,
        port,
        address,
        say=reporter(as_json),
        ready=lambda running: _announce(running, layout.data, as_json, detached=False),
    )
    if not as_json:
        echo("stopped", err=True)


@click.command()
@data_option
@json_option
def down(data: str | None, as_json: bool) -> None:
    """Stop the registry that runs in the background, and remove erased data from the disk."""
    from polyshare.stack.embedded import running_trainings, stop_stack

    layout = Layout.find(data)
    interrupted = running_trainings(layout)
    ended = stop_stack(layout, reporter(as_json))
    if as_json:
        echo_json({"ended": ended, "data": str(layout.data), "interrupted": interrupted})
    else:
        for training in interrupted:
            echo(f"interrupted {training}: after `polyshare up`, its program starts again with the files that it saved")
        echo(f"stopped {layout.data}" if ended else f"no registry is running in {layout.data}")


def _announce(running: Running, data: Path, as_json: bool, *, detached: bool) -> None:
    sandbox, notice = _sandbox(Layout(data))
    if notice:
        echo(style("warning: ", fg="yellow", bold=True) + notice[0], err=True)
        for line in notice[1:]:
            echo(f"  {line}", err=True)
    if outage := _outage_of_store(Layout(data)):
        echo(style("warning: ", fg="yellow", bold=True) + outage, err=True)
    if as_json:
        known = {"url": running.url, "profile": running.profile, "data": str(data), "pid": running.pid}
        echo_json({**known, "sandbox": sandbox})
        return
    option = "" if data == _default_data() else f" --data {data}"
    if outage:
        echo(style(f"polyshare runs at {running.url}, but waits for its object store", fg="yellow", bold=True))
    else:
        echo(style(f"polyshare is up at {running.url}", fg="green", bold=True))
    if running.current:
        echo(f"  you are {running.user}, admin of {running.organisation} (profile: {running.profile})")
    else:
        echo("  you are logged in to another registry; to use this one:")
        echo(f"    {shell.set_variable('POLYSHARE_CONFIG', running.profile)}")
    echo("  add data:      polyshare dataset add FOLDER --name NAME")
    echo("  in a browser:  polyshare web")
    echo("  another user:  polyshare invite NAME" + option)
    echo(f"  stop it:       {'polyshare down' + option if detached else 'Ctrl-C'}")
    echo(f"  logs:          {data / 'log'}")


def _outage_of_store(layout: Layout) -> str:
    """The reason why the operator's own object store can't be used, or "" if there is no problem.

    The registry starts anyway, and continues its work when the store is available again.
    """
    from polyshare.registry.bootstrap import open_store
    from polyshare.registry.ports import Bucket
    from polyshare.registry.settings import Settings
    from polyshare.stack.embedded import has_own_store

    if not has_own_store(layout):
        return ""
    try:
        open_store(Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})).describe(Bucket.JOURNAL)
    except PolyshareError as error:
        return error.message
    return ""


def _sandbox(layout: Layout) -> tuple[str | None, list[str]]:
    """The name of the sandbox for jobs, or None if none works, and the lines of a warning about it.

    There is no warning for bubblewrap, the preferred sandbox.
    """
    from polyshare.runner.sandbox import Container, choose_sandbox, trusts_all

    try:
        sandbox = choose_sandbox("uv:", trusted=layout.is_personal)
        name = sandbox.name
    except Unavailable as error:
        return None, error.message.replace(":  ", ":\n").splitlines()
    if isinstance(sandbox, Container):
        return name, [f"bubblewrap does not work here, so jobs run in {name}: see polyshare doctor"]
    if name == PLAIN_PROCESS:
        jobs = "everybody's jobs" if trusts_all() else "your own jobs"
        advice = "polyshare doctor shows how to get the full one"
        return name, [f"without namespaces, {jobs} run with weaker isolation; {advice}"]
    return name, []


def _default_data() -> Path:
    return Layout.find().data

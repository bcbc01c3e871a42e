"""Extends `polyshare fetch` with --watch, which keeps a symbolic link pointing to the current version's files."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, NoReturn

import click

from polyshare.cli.extension import Plain
from polyshare.cli.output import Output, with_json
from polyshare.cli.serving.follow import Follow, configure_logs, refuse_given, with_follow
from polyshare.core.advice import systems

if TYPE_CHECKING:
    from polyshare.client.serving import CopiedRegistry

_INSTEAD_OF_A_LINK = (
    "Windows can't switch a link to a folder in one step. polyshare serve follows an alias here too. "
    "For files, schedule a fetch without --watch and then polyshare verify, which fails after a recall."
)


@click.command()
@click.option("--watch", is_flag=True, help="Keep running, and keep a link at the destination on the current version.")
@click.option("--exec", "command", metavar="COMMAND", help="With --watch: run this shell command after each change.")
@with_follow
@with_json
def watch(
    out: Output,
    plain: Plain,
    ref: str,
    paths: tuple[str, ...],
    output: Path | None,
    onnx: bool,
    max_age: int | None,
    watch: bool,
    command: str | None,
    follow: Follow,
    **_: object,
) -> int | None:
    """With --watch, the destination is a link. It is switched when the alias moves, and removed when the version is
    revoked. It is not available on Windows. The options from --exec to --trust need --watch.
    """
    if watch:
        systems.refuse_windows("`polyshare fetch --watch`", _INSTEAD_OF_A_LINK)
        refuse_given(("part", "force"), "does not work with --watch")
        configure_logs(out)
        _keep_link(ref, output, command, follow, replace(follow.registry(max_age, onnx=onnx), paths=paths))
    refuse_given(("command", "interval", "fall_back", "trust"), "needs --watch")
    return plain()


def _keep_link(ref: str, path: Path | None, command: str | None, follow: Follow, registry: CopiedRegistry) -> NoReturn:
    """Keep a link on the current version, until the process is ended."""
    from polyshare.client.serving import CopyStore, Follower, Hook, Link
    from polyshare.core.domain.assets import Reference

    name = Reference.parse(ref).name or ref
    default = Path(f"{name}-onnx" if registry.onnx else name)
    link = Link(path or default, Hook(command, follow.interval) if command else None)
    store = CopyStore(link.copies, registry.describe(ref))
    follower = Follower(registry, ref, store, lambda copy: copy, link.point_to, fall_back=follow.fall_back)
    follower.start(follow.interval)
    follow.run(follower, registry, ref)

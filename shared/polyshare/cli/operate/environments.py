"""The commands `polyshare env list`, `install` and `remove`, which manage the job environments on this machine."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from polyshare.cli.output import Output, echo, following, style, table, with_json
from polyshare.core.domain.sizes import show_bytes
from polyshare.errors import Invalid, NotFound
from polyshare.stack.folder import Layout

if TYPE_CHECKING:
    from polyshare.runner.sandbox import LocalEnvironment


@click.group()
def env() -> None:
    """Manage the environments of jobs and models. Each is installed on first use."""


@env.command("list")
@with_json
def list_(out: Output) -> None:
    """List this release's environments and installed ones of earlier releases, with their disk space."""
    from polyshare.runner.sandbox import local_environments

    found = local_environments(Layout.find().environments)

    def print_text() -> None:
        rows = [
            (f"uv:{e.name}", _size(e), _digest(e.reference), "current" if e.current else "earlier", e.purpose)
            for e in found
        ]
        table(["NAME", "INSTALLED", "DIGEST", "RELEASE", "PURPOSE"], rows)
        missing = [e.name for e in found if e.size is None]
        if missing:
            following(f"polyshare env install {missing[0]}")

    out.answer({"environments": found}, print_text)


@env.command("install")
@click.argument("names", nargs=-1, required=True, metavar="NAME…")
@with_json
def install(out: Output, names: tuple[str, ...]) -> None:
    """Install environments now, so that the first job does not wait for them."""
    from polyshare.runner.sandbox import local_environments, prepare_environment, resolve_environment

    cache = Layout.find().environments
    pinned = [
        resolve_environment(f"uv:{name.removeprefix('uv:')}") for name in names
    ]  # a wrong name is an error before any is installed
    _warn_of_old_gpus(pinned)
    with out.steps() as report:
        for reference in pinned:
            prepare_environment(reference, cache, report)
    found = [e for e in local_environments(cache) if e.reference in pinned]

    def print_text() -> None:
        for e in found:
            done = style("installed", fg="green", bold=True)
            echo(f"{done} uv:{e.name}, {_size(e)}, {_digest(e.reference)}")

    out.answer({"environments": found}, print_text)


@env.command("remove")
@click.argument("names", nargs=-1, required=True, metavar="NAME[@DIGEST]…")
@with_json
def remove(out: Output, names: tuple[str, ...]) -> None:
    """Remove installed environments to free disk space. A job that needs one installs it again.

    DIGEST is the start of a digest, as shown by `env list`. It is required if several versions are installed.
    """
    from polyshare.runner.sandbox import local_environments, remove_environment

    cache = Layout.find().environments
    there = [e for e in local_environments(cache) if e.size is not None]
    chosen = [_choose(there, name) for name in names]  # a wrong name is an error before any is removed
    for e in chosen:
        remove_environment(cache, e.reference)

    def print_text() -> None:
        for e in chosen:
            echo(f"removed uv:{e.name}, {_size(e)}, {_digest(e.reference)}")

    out.answer({"removed": chosen}, print_text)


def _warn_of_old_gpus(references: list[str]) -> None:
    """Warn if this machine's GPUs are too old for these environments. It is no error: uv:torch also trains on a CPU."""
    from polyshare.runner.sandbox import OLD_GPU_ADVICE, are_all_old, gpu_cards, needs_turing, old_gpu_problem

    names = [reference.partition("@")[0] for reference in references if needs_turing(reference)]
    cards = gpu_cards() if names else []
    if are_all_old(cards):
        echo(f"warning: {' and '.join(names)} can't use this machine's GPUs: {old_gpu_problem(cards)}", err=True)
        echo(f"instead, {OLD_GPU_ADVICE}", err=True)


def _choose(there: list[LocalEnvironment], text: str) -> LocalEnvironment:
    name, _, digest = text.removeprefix("uv:").partition("@")
    found = [e for e in there if e.name == name and e.reference.partition("@")[2].startswith(digest)]
    if len(found) == 1:
        return found[0]
    listed = ", ".join(f"uv:{e.name}@{_digest(e.reference)}" for e in found or there)
    if found:
        raise Invalid(f"several environments {text} are installed: name one of {listed}")
    raise NotFound(f"no environment {text} is installed; installed are: {listed or 'none'}")


def _size(environment: LocalEnvironment) -> str:
    return "-" if environment.size is None else show_bytes(environment.size)


def _digest(reference: str) -> str:
    return reference.rpartition("@")[2][:19]

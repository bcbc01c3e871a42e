"""The options that `serve` and `fetch --watch` share. Both keep running, and switch versions when an alias moves."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable, Collection
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, NoReturn

import click

from polyshare.cli.output import Output
from polyshare.cli.units import read_seconds

if TYPE_CHECKING:
    from polyshare.client.profile import Profile
    from polyshare.client.serving import CopiedRegistry, Follower, Policy

_INTERVAL = "5s"  # between retries, and between polls while the registry sends no notices of changes
_Command = Callable[..., int | None]


@dataclass(frozen=True, slots=True)
class Follow:
    """The values of the options. `interval` is in seconds."""

    interval: int
    fall_back: bool
    allow_revoked: bool
    trust: Path | None
    waits: bool = False  # whether to wait for the registry's notices of changes, instead of polling

    def policy(self, max_age: float | None) -> Policy:
        from polyshare.client.serving import Policy

        if max_age is not None and max_age < 2 * self.interval:
            raise click.UsageError("--max-age must be at least twice --interval, or each proof would expire too early")
        return Policy(max_age, self.allow_revoked)

    def profile(self) -> Profile:
        """The user's profile, with the trust root of --trust."""
        from polyshare.cli.use.trust_root import profile_with

        return profile_with(self.trust)

    def registry(self, max_age: float | None, *, onnx: bool) -> CopiedRegistry:
        from polyshare.client.serving import Connection, CopiedRegistry, Logged

        return CopiedRegistry(Connection(self.profile()), self.policy(max_age), onnx, Logged())

    def run(self, follower: Follower[Any], registry: CopiedRegistry, ref: str) -> NoReturn:
        from polyshare.client.serving import Listener, poll

        if self.waits:
            Listener(follower, registry, ref, self.interval).run()
        poll(follower, self.interval)


def with_follow(command: _Command) -> _Command:
    """Add the options for following an alias to a command. The command gets them as one argument, `follow`."""

    @click.option("--interval", metavar="TIME", help="Ask the registry this often, instead of waiting for its news.")
    @click.option("--fall-back", is_flag=True, help="After a revocation, use the previous version instead of none.")
    @click.option(
        "--allow-revoked", is_flag=True, help="Accept revoked sources. The version itself must not be revoked."
    )
    @click.option(
        "--trust",
        type=click.Path(exists=True, dir_okay=False, path_type=Path),
        help="A trust root's file.  [default: the profile's]",
    )
    @functools.wraps(command)
    def wrapped(
        *args: Any, interval: str | None, fall_back: bool, allow_revoked: bool, trust: Path | None, **more: Any
    ) -> Any:
        seconds = read_seconds(_INTERVAL if interval is None else interval)
        if not seconds:
            raise click.BadParameter(f"{interval!r} is not a duration such as 1s or 10min", param_hint="--interval")
        return command(*args, follow=Follow(seconds, fall_back, allow_revoked, trust, waits=interval is None), **more)

    return wrapped


def given(names: Collection[str]) -> list[click.Parameter]:
    """The current command's parameters that have one of these names, and that the user typed."""
    context = click.get_current_context()
    typed = [name for name in names if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE]
    return [one for one in context.command.params if one.name in typed and context.params[one.name] != ()]


def refuse_given(names: Collection[str], problem: str) -> None:
    for one in given(names):
        raise click.UsageError(f"{one.get_error_hint(click.get_current_context())} {problem}")


def configure_logs(out: Output) -> None:
    """Write log lines as JSON if the user passed --json, or if the output is not a terminal."""
    from polyshare.core.telemetry import logs

    logs.configure(as_json=out.as_json or not sys.stdout.isatty())

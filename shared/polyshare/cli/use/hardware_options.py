"""The options of `run` and `conform` for the provider and the limits."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from polyshare.cli.options import pairs
from polyshare.cli.output import Output
from polyshare.cli.units import duration, size

if TYPE_CHECKING:
    from polyshare.runner.sandbox import Limits

MOST_NAMED_NODES = 20  # the most ONNX nodes to list that ran on the CPU instead of the provider


def on_hardware(command: Callable[..., int | None]) -> Callable[..., int | None]:
    """Add the options for hardware and limits; the command gets them as `target` and `limits`."""

    @click.option(
        "--provider", default="cpu", show_default=True, help="Execution provider: cpu, openvino, cuda or migraphx."
    )
    @click.option(
        "--option",
        "options",
        multiple=True,
        metavar="KEY=VALUE",
        help="Provider option, such as device_id=1 or device_type=GPU.",
    )
    @click.option("--allow-cpu", is_flag=True, help="Run nodes that the provider does not support on the CPU.")
    @click.option("--gpu", is_flag=True, help="Give the sandbox access to this machine's GPUs.")
    @click.option("--time", "limit", metavar="10m", help="Time limit: a number with s, m, h or d.")
    @click.option("--memory", metavar="4G", help="Memory limit: a number with K, M, G or T.")
    @functools.wraps(command)
    def wrapped(
        out: Output,
        *,
        provider: str,
        options: tuple[str, ...],
        allow_cpu: bool,
        gpu: bool,
        limit: str | None,
        memory: str | None,
        **arguments: Any,
    ) -> int | None:
        from polyshare.runner.hardware import Target, limits_for, named

        settings = {name: str(value) for name, value in pairs(options, "--option").items()}
        target = Target(named(provider), settings, allow_cpu, gpu)
        given = {"wall_seconds": duration(limit), "memory_bytes": size(memory)}

        def limits(model: Path) -> Limits:
            return replace(limits_for(model), **{name: value for name, value in given.items() if value})

        return command(out, target=target, limits=limits, **arguments)

    return wrapped

"""`polyshare model add`, which registers a training."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import click

from polyshare.cli.find.follow import follow_asset
from polyshare.cli.options import REVEAL, pairs
from polyshare.cli.output import (
    Output,
    echo,
    with_json,
)
from polyshare.cli.register.imported import import_model
from polyshare.cli.register.options import (
    META,
    NAME,
    ORGANISATION,
    PATH,
    SIGN,
    VISIBILITY,
    selecting,
)
from polyshare.cli.register.plain_options import plain_options
from polyshare.cli.register.registered import print_registered
from polyshare.cli.register.trial import answer_form
from polyshare.cli.units import duration, size
from polyshare.core.api import AssetDocument, Registration, TrainingOptions
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.limits import show_seconds
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.values import read_parameter


@click.group(commands=[import_model])
def model() -> None:
    """Register models."""


class _WithArguments(click.Command):
    """Passes on the words after `--` as `arguments`. A stray word before `--` stays an error."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        end = args.index("--") if "--" in args else len(args)
        rest = super().parse_args(ctx, args[:end])
        ctx.params["arguments"] = args[end + 1 :] if "--" in args else None
        return rest

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return [*super().collect_usage_pieces(ctx), "[-- ARGUMENT...]"]


@model.command("add", cls=_WithArguments)
@plain_options(TrainingOptions, besides=Registration)
@click.option(
    "--input",
    "inputs",
    multiple=True,
    metavar="CHANNEL=REF",
    callback=lambda _context, _option, texts: pairs(texts, "--input", str.strip),
    help="A dataset, or a model to start from, in /opt/ml/input/data/CHANNEL; repeatable.",
)
@click.option("--source", type=PATH, help="Folder, file or .tar.gz with training code, if the environment accepts it.")
@click.option(
    "--requirements", type=PATH, metavar="FILE", help="Packages to install.  [default: the source's requirements.txt]"
)
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="KEY=VALUE",
    callback=lambda _context, _option, texts: pairs(texts, "--param", _parameter),
    help="Hyperparameter, such as 1e-3, None, (8,4) or text.",
)
@click.option("--signature", type=PATH, metavar="FILE", help="The model's description, as for translate.")
@NAME
@ORGANISATION
@META
@VISIBILITY
@REVEAL
@SIGN
@selecting
@click.option(
    "--time",
    "seconds",
    metavar="30m",
    callback=lambda _context, _option, text: duration(text),
    help="Time limit, such as 90s, 30min or 1h30m.",
)
@click.option(
    "--memory",
    metavar="2G",
    callback=lambda _context, _option, text: size(text),
    help="Memory limit, such as 512M, 2GB or 2Gi.",
)
@click.option(
    "--disk",
    metavar="4G",
    callback=lambda _context, _option, text: size(text, "--disk"),
    help="Size limit of the training's files, including the model.",
)
@click.option("--follow", is_flag=True, help="Show the progress until the model is trained and translated.")
@click.option("--trial", is_flag=True, help="Train and translate on this machine, and register nothing.")
@click.option(
    "-o",
    "--output",
    type=click.Path(path_type=Path),
    help="With --trial: a new folder for its files.  [default: a temporary one]",
)
@with_json
def add_model(
    out: Output, metadata: tuple[str, ...], follow: bool, trial: bool, output: Path | None, **training: Any
) -> int | None:
    """Train a model on a registered dataset, and register the result.

    Your program or image receives the words after `--` as its arguments.
    """
    if output is not None and not trial:
        raise click.UsageError("--output needs --trial; use polyshare fetch for the files of a registered model")
    training |= {"metadata": pairs(metadata, "--meta"), "progress": out.progress}
    with out.client() as client:
        if trial:
            return answer_form(out, client.trial(folder=output, **training))
        registered = client.add_model(**training)
        if follow:
            if not out.as_json:
                print_registered(registered)
            return follow_asset(out, client, registered.id, is_announced=True)
        if training["seconds"] is None and not out.as_json:
            _note_time_limit(out, client.document(registered.id))
    next_command = f"polyshare status {reference_of(registered)} --follow"
    out.answer(registered, lambda: print_registered(registered, next_command))
    return None


def _note_time_limit(out: Output, model: AssetDocument) -> None:
    if seconds := model.request and model.request.request["limits"].get("wall_seconds"):
        out.progress.note(f"the training is stopped after {show_seconds(seconds)}; --time sets another limit")


def _parameter(text: str) -> Scalar:
    """Read a parameter, with a note if a number looks like a version or a commit."""
    value = read_parameter(text)
    if isinstance(value, float) and re.fullmatch(r"[1-9]\d*\.\d+0|\d{3,}e\d+", text):
        echo(f"--param: {text} is read as the number {value}; for text, write 'KEY=\"{text}\"'", err=True)
    return value

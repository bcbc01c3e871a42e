"""`polyshare model add`, which registers a training."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import click

from polyshare.api import AssetDocument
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
from polyshare.cli.register.registered import print_registered
from polyshare.cli.register.trial import answer_trial
from polyshare.cli.units import duration, size
from polyshare.domain.assets import Visibility, reference_of
from polyshare.domain.limits import show_seconds
from polyshare.domain.metadata import Scalar
from polyshare.domain.row_values import Reveal
from polyshare.domain.values import read_parameter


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
@click.option("--dataset", metavar="REF", help="A registered dataset: UUID, org/name or org/name@3.")
@click.option(
    "--input",
    "inputs",
    multiple=True,
    metavar="CHANNEL=REF",
    help="A dataset, or a model to start from, in /opt/ml/input/data/CHANNEL; repeatable.",
)
@click.option("--image", help="Training environment: uv:NAME (see polyshare env list) or oci:IMAGE.")
@click.option("--like", metavar="REF", help="Repeat the training of this model, except for the options given here.")
@click.option("--resume", metavar="REF", help="Continue from this model's checkpoints. --like defaults to this model.")
@click.option("--source", type=PATH, help="Folder, file or .tar.gz with training code, if the environment accepts it.")
@click.option("--program", help="File of the source to run.  [default: train.py]")
@click.option(
    "--requirements", type=PATH, metavar="FILE", help="Packages to install.  [default: the source's requirements.txt]"
)
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="KEY=VALUE",
    help="Hyperparameter, such as 1e-3, None, (8,4) or text.",
)
@NAME
@ORGANISATION
@META
@VISIBILITY
@REVEAL
@SIGN
@selecting
@click.option("--time", "limit", metavar="30m", help="Time limit, such as 90s, 30min or 1h30m.")
@click.option("--memory", metavar="2G", help="Memory limit, such as 512M, 2GB or 2Gi.")
@click.option("--disk", metavar="4G", help="Size limit of the training's files, including the model.")
@click.option("--cpus", type=click.IntRange(1), help="CPU cores.")
@click.option("--gpus", type=click.IntRange(0), help="Number of GPUs to reserve for the job.")
@click.option("--gpu-type", metavar="NAME", help="Type of GPU, if the registry has several.")
@click.option("--allow-revoked", is_flag=True, help="Accept a revoked dataset.")
@click.option(
    "--translate/--no-translate", default=None, help="Translate the model to ONNX. Default: yes, or as --resume."
)
@click.option(
    "--observe/--no-observe",
    default=None,
    help="Observe the program, to describe its model for the translation.  [default: observe]",
)
@click.option("--seed", type=int, help="Seed of your program's random generators.  [default: a random one]")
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
    out: Output,
    dataset: str | None,
    inputs: tuple[str, ...],
    image: str | None,
    like: str | None,
    resume: str | None,
    source: Path | None,
    program: str | None,
    requirements: Path | None,
    parameters: tuple[str, ...],
    name: str | None,
    organisation: str | None,
    metadata: tuple[str, ...],
    visibility: Visibility | None,
    reveal: list[Reveal],
    sign: Path | None,
    limit: str | None,
    memory: str | None,
    disk: str | None,
    cpus: int | None,
    gpus: int | None,
    gpu_type: str | None,
    allow_revoked: bool,
    translate: bool | None,
    observe: bool | None,
    seed: int | None,
    arguments: list[str] | None,
    follow: bool,
    trial: bool,
    output: Path | None,
    **selection: Any,
) -> int | None:
    """Train a model on a registered dataset, and register the result.

    Your program or image receives the words after `--` as its arguments.
    """
    if output is not None and not trial:
        raise click.UsageError("--output needs --trial; use polyshare fetch for the files of a registered model")
    values = pairs(metadata, "--meta")
    training: dict[str, Any] = {
        "dataset": dataset,
        "inputs": pairs(inputs, "--input", str.strip),
        "image": image,
        "like": like,
        "resume": resume,
        "source": source,
        "program": program,
        "requirements": requirements,
        "parameters": pairs(parameters, "--param", _parameter),
        "arguments": arguments,
        "observe": observe,
        "seed": seed,
        "translate": translate,
        "seconds": duration(limit),
        "memory": size(memory),
        "disk": size(disk, "--disk"),
        "cpus": cpus,
        "gpus": gpus,
        "allow_revoked": allow_revoked,
        "progress": out.progress,
        **selection,
    }
    with out.client() as client:
        if trial:
            return answer_trial(out, client.trial(folder=output, **training))
        registered = client.add_model(
            name=name,
            organisation=organisation,
            metadata=values,
            visibility=visibility,
            reveal=reveal,
            gpu_type=gpu_type,
            sign=sign,
            **training,
        )
        if follow:
            if not out.as_json:
                print_registered(registered)
            return follow_asset(out, client, registered.id, is_announced=True)
        if limit is None and not out.as_json:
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

"""dataset add, model add, model import, inbox credentials."""

from __future__ import annotations

import re
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click

from polyshare.api import AssetDocument, InboxCredentials, Registered
from polyshare.cli.find.follow import follow_asset
from polyshare.cli.output import (
    Output,
    echo,
    echo_json,
    fields,
    following,
    heading,
    label,
    style,
    when,
    with_json,
)
from polyshare.cli.register.trial import answer_trial
from polyshare.cli.units import duration, size
from polyshare.domain.assets import Visibility, reference_of
from polyshare.domain.limits import show_seconds
from polyshare.domain.metadata import Scalar
from polyshare.domain.values import read_metadata, read_pairs, read_parameter
from polyshare.errors import Invalid

_PATH = click.Path(exists=True, path_type=Path)


class _Files(click.Path):
    """A path, or a URL from which the files are downloaded."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return value if "://" in str(value) else super().convert(value, param, ctx)


_FILES = _Files(exists=True, path_type=Path)
_NAME = click.option("--name", help="Name or org/name. An existing name gets a new version.")
_ORGANISATION = click.option("--organisation", metavar="ORG", help="Owner, if you belong to several organisations.")
META = click.option(
    "--meta", "metadata", multiple=True, metavar="KEY=VALUE", help="Metadata field: a number, true, false or text."
)
UNSET = click.option(
    "--unset", multiple=True, metavar="KEY", help="Drop this metadata field of the previous version; repeatable."
)
SIGN = click.option(
    "--sign",
    type=_PATH,
    metavar="KEY",
    help="Sign with this Ed25519 SSH key. For a key in ssh-agent, pass its .pub file.",
)
_VISIBILITY = click.option(
    "--visibility",
    type=click.Choice([v.value for v in Visibility]),
    callback=lambda _context, _option, value: value and Visibility(value),
    help="Who can read it.  [default: private if it continues a private asset, otherwise organisation]",
)


def _selecting(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options that select a folder's files. They are named like the client's arguments."""
    for option in (
        click.option("--follow-links", is_flag=True, help="Also register the content of links that leave the folder."),
        click.option(
            "--include", multiple=True, metavar="PATTERN", help="Register these hidden or excluded files anyway."
        ),
        click.option(
            "--exclude", multiple=True, metavar="PATTERN", help="Leave out these files or folders; repeatable."
        ),
    ):
        command = option(command)
    return command


@click.group()
def dataset() -> None:
    """Register datasets."""


@dataset.command("add")
@click.argument("path", type=_FILES)
@_NAME
@_ORGANISATION
@META
@UNSET
@_VISIBILITY
@SIGN
@_selecting
@click.option("--split", metavar="0.2|test=GLOB", help="Sort the files into train/ and test/, by fraction or pattern.")
@with_json
def add_dataset(
    out: Output,
    path: Path | str,
    name: str | None,
    organisation: str | None,
    metadata: tuple[str, ...],
    unset: tuple[str, ...],
    visibility: Visibility | None,
    sign: Path | None,
    split: str | None,
    **selection: Any,
) -> None:
    """Register a file or a folder as a dataset.

    PATH can be a URL: hf://datasets/ORG/NAME, s3://BUCKET/FOLDER, or https://…#sha256=HEX.
    After an interruption, run the same command to resume. Hidden files are left out, unless they are data.
    """
    values = pairs(metadata, "--meta")
    with out.client() as client:
        registered = client.add_dataset(
            path,
            name=name,
            organisation=organisation,
            metadata=values,
            unset=unset,
            visibility=visibility,
            split=split,
            sign=sign,
            progress=out.progress,
            **selection,
        )
    train = f"polyshare model add --dataset {reference_of(registered)} --image uv:sklearn --name NAME --follow"
    out.answer(registered, lambda: print_registered(registered, train))


@click.group()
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
@click.option("--source", type=_PATH, help="Folder, file or .tar.gz with training code, if the environment accepts it.")
@click.option("--program", help="File of the source to run.  [default: train.py]")
@click.option(
    "--requirements", type=_PATH, metavar="FILE", help="Packages to install.  [default: the source's requirements.txt]"
)
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="KEY=VALUE",
    help="Hyperparameter, such as 1e-3, None, (8,4) or text.",
)
@_NAME
@_ORGANISATION
@META
@_VISIBILITY
@SIGN
@_selecting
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


@model.command("import")
@click.argument("path", type=_FILES)
@click.option(
    "--trained-on", multiple=True, metavar="REF", help="Registered dataset that the model was trained on; repeatable."
)
@click.option("--all-formats", is_flag=True, help="With hf://: download the weights in all formats, not only in one.")
@click.option(
    "--unpack", is_flag=True, help="Register the files of a .tar.gz archive, such as SageMaker's model.tar.gz."
)
@click.option(
    "--example",
    type=click.Path(exists=True),
    help="Also translate the model, and check it on these rows and their column polyshare_answer. They stay private.",
)
@_NAME
@_ORGANISATION
@META
@UNSET
@_VISIBILITY
@SIGN
@_selecting
@with_json
def import_model(
    out: Output, path: Path | str, metadata: tuple[str, ...], example: str | None, **options: Any
) -> int | None:
    """Register a model that was trained elsewhere. It is always labelled as imported.

    PATH can be a URL: hf://ORG/NAME, s3://BUCKET/FOLDER, or https://…#sha256=HEX.
    """
    given_fields = pairs(metadata, "--meta")
    with out.client() as client:
        registered = client.import_model(path, metadata=given_fields, progress=out.progress, **options)
        if example is not None:
            if not out.as_json:
                print_registered(registered)
            translation = client.translate(registered.id, example=example, progress=out.progress)
            return follow_asset(out, client, translation.id, is_announced=True)
    out.answer(registered, lambda: print_registered(registered, f"polyshare show {reference_of(registered)}"))
    return None


@click.group()
def inbox() -> None:
    """Upload datasets with any S3 client."""


@inbox.command("credentials")
@_ORGANISATION
@click.option("--process", is_flag=True, help="Print in the format of an AWS `credential_process`.")
@with_json
def credentials(out: Output, organisation: str | None, process: bool) -> None:
    """Get an S3 key that can only read and write your organisation's folder of the inbox.

    A token from `token create --inbox` gets its own key, which can only upload.
    """
    with out.client() as client:
        found = client.inbox_credentials(organisation)
    if process:
        echo_json(_for_aws(found))
    else:
        out.answer(found, lambda: _print_credentials(found))


def pairs(arguments: tuple[str, ...], option: str, read: Callable[[str], Scalar] = read_metadata) -> dict[str, Any]:
    """Read KEY=VALUE options."""
    try:
        return read_pairs(arguments, read)
    except Invalid as error:
        raise click.BadParameter(error.message, param_hint=option) from error


def _parameter(text: str) -> Scalar:
    """Read a parameter, with a note if a number looks like a version or a commit."""
    value = read_parameter(text)
    if isinstance(value, float) and re.fullmatch(r"[1-9]\d*\.\d+0|\d{3,}e\d+", text):
        echo(f"--param: {text} is read as the number {value}; for text, write 'KEY=\"{text}\"'", err=True)
    return value


def print_registered(registered: Registered, then: str | None = None) -> None:
    name = label(registered.organisation, registered.name, registered.version, "without a name")
    echo(f"{style('registered', fg='green', bold=True)} {registered.kind.replace('_', ' ')} {name}")
    contract = registered.address
    if not registered.anchored:
        contract += "  (not on the ledger yet)"
    fields([("id", registered.id), ("contract", contract)])
    if then is not None:
        following(then)


def _print_credentials(found: InboxCredentials) -> None:
    fields(
        [
            ("endpoint", found.endpoint),
            ("region", found.region),
            ("bucket", found.bucket),
            ("prefix", found.prefix),
            ("access key", found.access_key),
            ("secret key", found.secret_key),
            *([("session token", found.session_token), ("expires", when(found.expires))] if found.expires else []),
        ]
    )
    if found.upload_only:
        folder = found.prefix
        heading(f"This key can't read, list or delete. Upload files to {folder}")
    else:
        folder = f"{found.prefix}NAME/"
        heading(f"Upload a file to {found.prefix}, or files to {folder} and finally a dataset.json or _SUCCESS")
    token = ", AWS_SESSION_TOKEN" if found.session_token else ""
    echo(f"  with the environment variables AWS_ACCESS_KEY_ID{token} and AWS_SECRET_ACCESS_KEY:")
    echo(f"  aws --endpoint-url {found.endpoint} s3 cp --recursive DIR s3://{found.bucket}/{folder}")


def _for_aws(found: InboxCredentials) -> dict[str, Any]:
    """https://docs.aws.amazon.com/sdkref/latest/guide/feature-process-credentials.html"""
    answer: dict[str, Any] = {"Version": 1, "AccessKeyId": found.access_key, "SecretAccessKey": found.secret_key}
    if found.expires is not None:
        expiration = datetime.fromtimestamp(found.expires, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        answer |= {"SessionToken": found.session_token, "Expiration": expiration}
    return answer

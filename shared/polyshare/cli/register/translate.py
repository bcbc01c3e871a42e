"""The command `polyshare translate`, which requests a model's translation to ONNX."""

from __future__ import annotations

from typing import Literal

import click

from polyshare.cli.document import failure_of
from polyshare.cli.find.follow import follow_asset
from polyshare.cli.options import ALLOW_REVOKED
from polyshare.cli.output import Output, fields, following, with_json
from polyshare.cli.units import duration, size
from polyshare.core.api import Status
from polyshare.core.domain.assets import reference_of
from polyshare.errors import Invalid


@click.command()
@click.argument("model")
@click.option(
    "--example",
    metavar="FILE",
    help="Typical rows, texts, images or sounds: a file, a folder or a registered dataset. A column "
    "polyshare_answer has the answers that the translation must give.  [default: the model's own dataset]",
)
@click.option("--charset", metavar="cp1250", help="The character set of the example, if it isn't Unicode.")
@click.option("--opset", type=click.IntRange(9, 26), help="ONNX opset version.  [default: the newest supported]")
@click.option(
    "--dtype",
    type=click.Choice(["float32", "float64", "float16", "int8"]),
    help="float32 runs on more hardware than float64. float16 and int8 make a network smaller, at a measured loss.  "
    "[default: the model's own]",
)
@click.option(
    "--max-loss", type=click.FloatRange(0, 1), metavar="0.01", help="The largest loss to accept from float16 or int8."
)
@click.option(
    "--file", metavar="PATH", help="The model's file, if the asset contains several.  [default: onnx/model.onnx]"
)
@click.option(
    "--signature",
    type=click.Path(exists=True, dir_okay=False),
    help="A description of the model, in the form of signature.json. It can name files of the training's source.",
)
@click.option(
    "--own-outputs",
    is_flag=True,
    help="Give the model's own outputs, even if the program's answers need a further step.",
)
@click.option(
    "--requirements",
    type=click.Path(exists=True, dir_okay=False),
    help="Packages to load the model with.  [default: for pickles, the versions that saved them]",
)
@click.option("--time", "limit", metavar="30m", help="Time limit, such as 90s, 30min or 1h30m.")
@click.option("--memory", metavar="2G", help="Memory limit, such as 512M, 2GB or 2Gi.")
@click.option("--disk", metavar="4G", help="Size limit of the translation's files.")
@ALLOW_REVOKED
@click.option("--wait", is_flag=True, help="Wait until the translation is finished.")
@with_json
def translate(
    out: Output,
    model: str,
    example: str | None,
    charset: str | None,
    opset: int | None,
    dtype: Literal["float32", "float64", "float16", "int8"] | None,
    max_loss: float | None,
    file: str | None,
    signature: str | None,
    own_outputs: bool,
    requirements: str | None,
    limit: str | None,
    memory: str | None,
    disk: str | None,
    allow_revoked: bool,
    wait: bool,
) -> int | None:
    """Translate a trained model to ONNX, with a certificate that both give the same outputs."""
    limits = {"seconds": duration(limit), "memory": size(memory), "disk": size(disk, "--disk")}
    with out.client() as client:
        registered = client.translate(
            model,
            example=example,
            charset=charset,
            opset=opset,
            dtype=dtype,
            max_loss=max_loss,
            file=file,
            signature=signature,
            own_outputs=own_outputs,
            requirements=requirements,
            progress=out.progress,
            allow_revoked=allow_revoked,
            **limits,
        )
        if not out.as_json:
            _note_pin(out, client.status(model), registered.id)
        if wait:
            if not out.as_json:
                fields([("translation", registered.id), ("contract", registered.address)])
            return follow_asset(out, client, registered.id, is_announced=True)
        if example is not None:  # only the job can tell whether the example fits the model
            out.note(f"translation {registered.id}: waiting until the example is checked")
            *_, last = client.follow(registered.id)
            if last.state == "failed":
                raise Invalid(f"translation {registered.id} failed: {failure_of(client, last)}")

    def print_text() -> None:
        fields([("translation", registered.id), ("contract", registered.address)])
        following(f"polyshare status {registered.id} --follow")

    out.answer(registered, print_text)
    return None


def _note_pin(out: Output, model: Status, translation: str) -> None:
    if model.translation_pinned and model.translation != translation:
        out.note(
            f"an alias with a requirement has pinned the translation of {reference_of(model)}: "
            f"polyshare alias list {reference_of(model)} says how the new one can replace it"
        )

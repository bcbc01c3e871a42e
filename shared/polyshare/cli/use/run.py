"""`polyshare run`: predicts with a model on this machine."""

from __future__ import annotations

import csv
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.document import print_data_report
from polyshare.cli.options import ALLOW_REVOKED
from polyshare.cli.output import Output, echo, fields, style, table, with_json
from polyshare.cli.use.hardware_options import MOST_NAMED_NODES, on_hardware
from polyshare.cli.use.trust_root import chosen
from polyshare.core.api import AssetDocument
from polyshare.core.domain.assets import COMPLETE
from polyshare.core.domain.recall import USE_ANYWAY
from polyshare.core.domain.selection import few
from polyshare.core.domain.translations import needs_translation, without_standalone
from polyshare.errors import Invalid
from polyshare.stack.folder import Layout
from polyshare.toolkit.reports import Line
from polyshare.verify.document import files_of

if TYPE_CHECKING:
    from polyshare.client import Client
    from polyshare.runner.hardware import InputPath, RunResult, Target
    from polyshare.runner.sandbox import Limits
    from polyshare.verify import Report

_MOST_VALUES = 8
_ONLY_TRANSLATIONS = "this machine has no sandbox ({}), so run takes only the verified translations of a registry"


@click.command()
@click.argument("model")
@click.option(
    "--input",
    "inputs",
    multiple=True,
    metavar="[NAME=]FILE",
    help="One or all inputs: a table, texts, arrays (.npy, .npz, .json), an image, a sound, or a folder of these.",
)
@click.option(
    "--param",
    "parameters",
    multiple=True,
    metavar="KEY=VALUE",
    help="How to read a table, such as dates=dmy, sheet=May or text=COLUMN.",
)
@click.option(
    "-o",
    "--output",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Save the outputs as a table (.csv, .json, .jsonl, .parquet) or as arrays (.npz).",
)
@click.option("--keep", multiple=True, metavar="COLUMNS", help="Copy these columns of the input, such as id,name.")
@click.option(
    "--pictures",
    type=click.Path(path_type=Path),
    metavar="FOLDER",
    help="Save the images with their boxes or masks drawn on them in this new folder.",
)
@click.option("--nodes", is_flag=True, help="Show where the nodes ran, and the device.")
@click.option(
    "--trust",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    metavar="FILE",
    help="The trust root for a fetched folder or a delivery.  [default: the profile's]",
)
@ALLOW_REVOKED
@with_json
@on_hardware
def run(
    out: Output,
    model: str,
    inputs: tuple[str, ...],
    parameters: tuple[str, ...],
    output: Path | None,
    keep: tuple[str, ...],
    pictures: Path | None,
    nodes: bool,
    trust: Path | None,
    allow_revoked: bool,
    target: Target,
    limits: Callable[[Path], Limits],
) -> None:
    """Predict with a model on this machine's hardware.

    MODEL is a .onnx file, a fetched folder, a delivery, or an asset, which is fetched and verified first. The model
    runs in a sandbox. On a machine without one, only translations run, in this process. A node that the provider does
    not support is an error, unless you pass --allow-cpu.
    """
    from polyshare.runner.hardware import FORMATS, run_onnx, run_unsandboxed, why_unsandboxed

    files = [_input_file(text) for text in inputs]
    _check_new(output, "file", "--output")
    _check_new(pictures, "folder", "--pictures")
    if output is not None and output.suffix.lower() not in FORMATS:
        raise Invalid(f"--output can't write the format of {output.name}: use {', '.join(FORMATS)}")
    stated = {name.strip(): value for name, _, value in (text.partition("=") for text in parameters)}
    columns = [name.strip() for row in csv.reader(keep, skipinitialspace=True) for name in row]
    cache = Layout.find().environments
    no_sandbox = why_unsandboxed(target, cache)
    if not no_sandbox:
        target.check_devices()
    with _onnx(out, model, trust, allow_revoked, no_sandbox) as path:
        if no_sandbox:
            echo(f"there is no sandbox ({no_sandbox}): the translation runs in this process, without limits", err=True)
            ran = run_unsandboxed(
                path, files, target, output=output, parameters=stated, keep=columns, pictures=pictures
            )
        else:
            with out.steps() as report:
                ran = run_onnx(
                    path,
                    files,
                    target,
                    cache=cache,
                    output=output,
                    parameters=stated,
                    keep=columns,
                    pictures=pictures,
                    limits=limits(path),
                    progress=report,
                )
    hardware = target.hardware()

    def print_text() -> None:
        _print_predictions(ran, is_saved=output is not None)
        _print_hardware(ran, target, hardware, nodes=nodes)
        for saved in filter(None, (output, pictures)):
            echo(f"{style('saved', fg='green', bold=True)} {saved}")

    out.answer({"provider": target.provider.execution, "hardware": hardware, "ran": ran}, print_text)


def _check_new(path: Path | None, kind: str, option: str) -> None:
    if path is not None and path.exists():
        raise Invalid(f"{path} exists: name another {kind} for {option}, or remove it")
    if path is not None and not path.absolute().parent.is_dir():
        raise Invalid(f"there is no folder {path.parent} for {option}")


def _runnable(client: Client, ref: str) -> AssetDocument:
    """The document of an asset, or of a model's translation. Raises Invalid if there is nothing to run."""
    from polyshare.client import why_untranslated

    document = client.checked_document(ref, proven=False)
    if document.kind in ("model", "imported_model"):
        document = client.translation(document) or document
        if document.kind != "translation" and not _runs_without_translation(document):
            raise Invalid(why_untranslated(document, ref))
    if document.kind == "translation" and document.state == "failed":
        raise Invalid(f"the translation of {ref} failed: {document.reason}")
    if document.kind == "translation" and document.state not in COMPLETE:
        raise Invalid(f"the translation of {ref} is not ready ({document.state}): see polyshare status {document.id}")
    if len(_onnx_files(document)) != 1:
        names = few([file.path for file in files_of(document)]) or "none"
        raise Invalid(f"{ref} does not have exactly one ONNX file (files: {names})")
    return document


def _runs_without_translation(model: AssetDocument) -> bool:
    """Whether a model's own ONNX file can run as it is."""
    return len(_onnx_files(model)) == 1 and not needs_translation(file.path for file in files_of(model))


@contextmanager
def _onnx(out: Output, model: str, trust: Path | None, allow_revoked: bool, no_sandbox: str | None) -> Iterator[Path]:
    """Yield the path of the ONNX file to run. An asset is fetched and verified first.

    `no_sandbox` is the reason why this machine has no sandbox, or None if it has one.
    """
    if trust is not None and not Path(model).is_dir():
        raise click.UsageError(f"--trust is for a fetched folder or a delivery, and {model} is no folder")
    if Path(model).is_file():
        if no_sandbox:
            raise Invalid(f"{_ONLY_TRANSLATIONS.format(no_sandbox)}: pass a name or a fetched folder, not {model}")
        yield Path(model)
        return
    from polyshare.client.serving import for_predictor, has_proofs

    if has_proofs(Path(model)):
        yield _fetched_translation(out, Path(model), trust, allow_revoked)
        return
    if model.endswith(".onnx"):
        raise Invalid(f"{model} does not exist")
    # After an error, ONNX Runtime can still have a model's weights open, which Windows then can't delete.
    temporary = tempfile.TemporaryDirectory(prefix="polyshare-fetch-", ignore_cleanup_errors=True)
    with temporary as folder, out.client(cache=True) as client:
        document = _runnable(client, model)
        if not allow_revoked:
            document.refuse_revoked(model, USE_ANYWAY)
        only = for_predictor(document)
        fetched = client.fetch(document, Path(folder), paths=only, progress=out.progress, allow_revoked=allow_revoked)
        if no_sandbox:
            _require_verified_translation(
                client.verify(folder, partial=True), model, _ONLY_TRANSLATIONS.format(no_sandbox)
            )
        _warn_of_sources(out, model, fetched.revoked_sources)
        yield Path(folder) / _onnx_files(document)[0]


def _fetched_translation(out: Output, folder: Path, trust: Path | None, allow_revoked: bool) -> Path:
    """The ONNX file in a folder from `fetch --onnx` or in a delivery, which is verified without a network."""
    from polyshare.client.serving import Policy, required, verified

    copy = verified(folder, required(chosen(trust)), Policy(allow_revoked=allow_revoked))
    _warn_of_sources(out, copy.version, copy.revoked_sources)
    return copy.onnx()


def _warn_of_sources(out: Output, model: str, revoked: tuple[str, ...]) -> None:
    if revoked:
        out.note(f"warning: {model} was made from a revoked source: {', '.join(revoked)}")


def _require_verified_translation(report: Report, model: str, rule: str) -> None:
    """Raises Invalid unless the report is of a verified translation. The caller checks for revocations."""
    if report.document is None or report.document.kind != "translation":
        raise Invalid(f"{rule}: run polyshare translate {model} --wait")
    if report.verdict in ("mismatch", "undecided"):
        raise Invalid(f"{rule}, and {model} is not verified: polyshare trust show says which ledger you trust")


def _onnx_files(document: AssetDocument) -> list[str]:
    return [path for path in without_standalone(file.path for file in files_of(document)) if path.endswith(".onnx")]


def _input_file(text: str) -> InputPath:
    from polyshare.runner.hardware import InputPath

    name, equals, rest = text.partition("=")
    name, path = (name, Path(rest)) if equals and not Path(text).exists() else ("", Path(text))
    if not path.is_file() and not path.is_dir():
        raise click.BadParameter(f"{path} is not a file or a folder", param_hint="--input")
    return InputPath(name, path)


def _print_predictions(ran: RunResult, *, is_saved: bool) -> None:
    if ran.rows:
        names = list(ran.rows[0])
        table([name.upper() for name in names], [[row.get(name, "") for name in names] for row in ran.rows])
        if (hidden := ran.outputs[0].shape[0] - len(ran.rows)) > 0:
            echo(f"and {hidden:,} more" if is_saved else f"and {hidden:,} more: --output FILE.csv saves all")
    else:
        table(["OUTPUT", "TYPE", "VALUES"], [(o.name, f"{o.dtype}{o.shape}", _first(o.values)) for o in ran.outputs])
    print_data_report([Line.parse(notice) for notice in ran.notices])


def _first(values: list[str]) -> str:
    return " ".join(values[:_MOST_VALUES]) + (" …" if len(values) > _MOST_VALUES else "")


def _print_hardware(ran: RunResult, target: Target, hardware: dict[str, str], *, nodes: bool) -> None:
    echo()
    echo(f"{style('ran', fg='green', bold=True)} on {target.provider.execution} in {ran.seconds * 1000:.1f} ms")
    if elsewhere := [node.name for node in ran.nodes if node.provider != target.provider.execution]:
        echo(f"not on {target.provider.execution}: {few(elsewhere, MOST_NAMED_NODES)}")
    if nodes:
        fields([("device", hardware["device"]), ("driver", hardware["driver"]), ("runtime", ran.runtime)])
        echo()
        counted = Counter((node.provider, node.operator) for node in ran.nodes)
        table(["NODES", "OPERATOR", "RAN ON"], [(n, name, where) for (where, name), n in counted.most_common()])

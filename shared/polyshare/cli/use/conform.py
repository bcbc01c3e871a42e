"""`polyshare conform`: tests a translation on this machine's hardware."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING

import click

from polyshare.cli.attestations import COLOURS, AttestOptions, print_attestation, with_attest
from polyshare.cli.options import ALLOW_REVOKED
from polyshare.cli.output import Output, echo, fields, style, table, with_json
from polyshare.cli.use.hardware_options import MOST_NAMED_NODES, on_hardware
from polyshare.core.api import AssetDocument
from polyshare.core.domain.recall import USE_ANYWAY
from polyshare.core.domain.selection import few
from polyshare.errors import Invalid
from polyshare.stack.folder import Layout
from polyshare.verify.document import inputs_of

if TYPE_CHECKING:
    from polyshare.runner.hardware import HardwareComparison, Target
    from polyshare.runner.sandbox import Limits


@click.command()
@click.argument("model")
@ALLOW_REVOKED
@with_json
@with_attest
@on_hardware
def conform(
    out: Output,
    model: str,
    allow_revoked: bool,
    attest: AttestOptions,
    target: Target,
    limits: Callable[[Path], Limits],
) -> int:
    """Test a translation on this machine's hardware.

    MODEL is a translation, or a model with a translation. The certificate's inputs run on the CPU and on the provider;
    the outputs must agree within the certificate's tolerance. Exit code 0: MATCH; 1: MISMATCH.
    """
    from polyshare.client import why_untranslated
    from polyshare.runner.hardware import check_conformance, statement_of

    target.check_devices()
    with tempfile.TemporaryDirectory(prefix="polyshare-fetch-") as folder, out.client() as client:
        document = client.translation(model) or client.document(model)
        if document.kind != "translation":  # only the platform's certificates count
            raise Invalid(why_untranslated(document, model))
        if not allow_revoked:
            document.refuse_revoked(model, USE_ANYWAY)
        translation, dataset = Path(folder, "translation"), Path(folder, "dataset")
        client.fetch(document, translation, progress=out.progress, allow_revoked=allow_revoked)
        source = _dataset_of(document)
        if source is not None:
            client.fetch(source, dataset, progress=out.progress, allow_revoked=allow_revoked)
        data = next((one for one in (dataset / "test", dataset / "train", dataset) if one.is_dir()), None)
        with out.steps() as report:
            cache = Layout.find().environments
            found = check_conformance(
                translation, target, data=data, cache=cache, limits=limits(translation / "model.onnx"), progress=report
            )
        statement = statement_of(found, translation, target)
        made = attest(client, document, found.outcome, found.machine, found.detail)

    def print_text() -> None:
        _print_conformance(found)
        print_attestation(made)

    out.answer({"found": found, "statement": statement, "attestation": made}, print_text)
    return 0 if found.outcome == "MATCH" else 1


def _dataset_of(translation: AssetDocument) -> str | None:
    """The dataset that a translation was certified with, if the caller can read it."""
    return next((one.id for one in inputs_of(translation) if one.role == "dataset"), None)


def _print_conformance(found: HardwareComparison) -> None:
    style_ = style(found.outcome, fg=COLOURS[found.outcome], bold=True)
    echo(f"{style_} on {found.machine['provider']}")
    for reason in found.reasons:
        echo(f"  {reason}")
    which = "from the certificate's test" if found.as_certified else "not those of the certificate's test"
    fields(
        [
            ("device", found.machine["device"]),
            ("driver", found.machine["driver"]),
            ("runtime", found.machine["runtime"]),
            ("inputs", f"{sum(found.rows.values())} rows, {which}"),
            ("on the CPU", few(found.nodes_elsewhere, MOST_NAMED_NODES) or None),
        ]
    )
    table(
        ["OUTPUT", "JUDGED ROWS", "OUTSIDE", "LABELS DIFFER", "LARGEST ABSOLUTE", "LARGEST RELATIVE", "ULP"],
        [
            (
                one.name,
                one.rows,
                one.rows_outside,
                one.labels_differ,
                f"{one.max_absolute:.2g}",
                f"{one.max_relative:.2g}",
                one.max_ulp,
            )
            for one in found.outputs
        ],
    )

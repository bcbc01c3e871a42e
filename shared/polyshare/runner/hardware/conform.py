"""Checks whether a translation (an ONNX model) gives the answers of its certificate on this machine's hardware.

The certificate's inputs are generated again in `uv:gate` and answered on the CPU, then on the requested execution
provider. The certificate's tolerances decide whether the answers agree.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.api import Repeated
from polyshare.core.disk.hashing import hash_file
from polyshare.core.earlier.format_1 import former_digest
from polyshare.errors import Invalid, Mismatch
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.hardware.providers import Target, named
from polyshare.runner.hardware.run import LIMITS, Node, RunReport, limits_for, plain, program_options
from polyshare.runner.hardware.workbench import NotRun, Workbench
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox import run as sandbox
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation import agreement, certificate
from polyshare.runner.translation.runs import DATA
from polyshare.runner.translation.translators import GATE

_MEASURED = ("scale", "by_origin", "cast", "has_classes")  # an output's measures; its other fields describe it
_FILES = ("inputs.npz", "answers.npz", "plan.json", "errors.json")


@dataclass(frozen=True, slots=True)
class Difference:
    """The difference between an output on the target and the same output on the CPU, over all compared rows."""

    name: str
    rows: int
    rows_outside: int  # rows outside the certificate's tolerance
    labels_differ: int  # ties don't count
    max_absolute: float
    max_relative: float
    max_ulp: int


@dataclass(frozen=True, slots=True)
class HardwareComparison:
    """Whether a translation has the same outputs on some hardware as on the CPU."""

    outcome: Repeated
    reasons: list[str]
    machine: dict[str, str]
    as_certified: bool  # whether the inputs equal the certificate's; not if the registered data can't be read
    rows: dict[str, int]  # by origin
    outputs: list[Difference]
    nodes_elsewhere: list[str]  # that ran on the CPU, if allowed
    inputs: str = ""  # their digest

    @property
    def detail(self) -> str:
        """One line, for an attestation."""
        largest = max(one.max_absolute for one in self.outputs)
        inputs = "the certificate's inputs" if self.as_certified else "generated inputs only"
        return "; ".join([inputs, f"outputs differ by at most {largest:.2g}", *self.reasons])[:1000]


class _Conformed(RunReport, frozen=True):
    runtime: str
    nodes: list[Node]
    milliseconds: dict[str, float]
    measured: agreement.Measured


def check_conformance(
    folder: Path,
    target: Target,
    *,
    data: Path | None,
    cache: Path,
    limits: Limits = LIMITS,
    progress: Callable[[str], None] = sandbox.ignore_log,
) -> HardwareComparison:
    """Run a fetched translation (model.onnx, certificate.json) on `target`.

    `data` is the folder of the registered data, or None if the caller can't read them: then the inputs differ from the
    certificate's. Raises Invalid without a certificate or with one that accepts too much, Mismatch if it belongs to
    another file, NotRun if the model does not run on the target.
    """
    model, known = folder / "model.onnx", _certificate(folder / "certificate.json")
    hashed = hash_file(model)
    if known.onnx.digest not in (str(hashed.digest), former_digest(hashed.parts)):
        raise Mismatch(f"{model} is not the file of its certificate ({known.onnx.digest})")
    if known.onnx.data and not (
        (folder / DATA).is_file() and str(hash_file(folder / DATA).digest) == known.onnx.data.digest
    ):
        raise Mismatch(f"{folder / DATA} is not the file of its certificate ({known.onnx.data.digest})")
    found, digest = _compared(model, model, known, target, data, cache, limits, progress)
    verdict, reasons = agreement.judge(found.measured, known.most_affected)
    if verdict == "untested":
        raise Invalid("the detector finds no object in the images that you can read, so no box can be compared")
    return HardwareComparison(
        outcome="MISMATCH" if verdict == "disagrees" else "MATCH",
        reasons=[_of_two_providers(reason, target.provider.execution) for reason in reasons],
        machine={
            "provider": target.provider.execution,
            **target.options,
            "runtime": found.runtime,
            **target.hardware(),
        },
        as_certified=digest == known.inputs.digest,
        rows={origin: one.rows for origin, one in found.measured.answered.items()},
        outputs=[_output(one) for one in found.measured.outputs],
        nodes_elsewhere=[node.name for node in found.nodes if node.provider != target.provider.execution],
        inputs=digest,
    )


def distance(first: Path, second: Path, *, data: Path | None, cache: Path) -> str:
    """A sentence about how far the answers of two translations are apart, on the inputs of the first certificate."""
    model = first / "model.onnx"
    known = read_certificate(first / "certificate.json")
    target = Target(named("cpu"))
    try:
        found, _ = _compared(model, second / model.name, known, target, data, cache, limits_for(model))
    except NotRun as error:
        return f"their answers can't be compared: {error.message[:300]}"
    origin, rows_are = ("test", "registered") if known.inputs.test_rows else ("random", "generated")
    measures = [one.by_origin[origin] for one in found.measured.outputs if origin in one.by_origin]
    rows = max((one.rows for one in measures), default=0)
    if not rows:
        return "their answers have different shapes"
    sentence = f"on {rows} {rows_are} rows, the answers differ by up to {max(one.max_absolute for one in measures):.3g}"
    if labels := max(one.labels_differ for one in measures):
        sentence += f", with another label in {labels} of them"
    return sentence


def _compared(
    reference: Path,
    model: Path,
    known: certificate.Certificate,
    target: Target,
    data: Path | None,
    cache: Path,
    limits: Limits,
    progress: Callable[[str], None] = sandbox.ignore_log,
) -> tuple[_Conformed, str]:
    """The differences of `model` on `target` from `reference` on the CPU, and the digest of their inputs."""
    signature = _signature(known)
    cpu, pinned = (environment.resolve_environment(name) for name in (GATE, target.provider.environment))
    with Workbench(environment.prepare_environment(cpu, cache, progress), limits) as bench:
        progress("generating the certificate's inputs and answering them on the CPU")
        rows = {"test": bench.add(data, "test")} if data is not None and known.inputs.test_rows else {}
        files = {"onnx": bench.add_model(reference), "signature": bench.write("signature.json", signature)}
        expected = bench.collect(bench.run("reference_answers.py", **files, **rows), _FILES)
        digest = str(hash_file(expected / "inputs.npz").digest)
        prepared = environment.prepare_environment(pinned, cache, progress)
        with Workbench(prepared, limits, target) as other:
            progress(f"answering them on {target.provider.execution}")
            options = {**program_options(target), "tolerances": msgspec.to_builtins(known.tolerances)}
            arguments = {
                "onnx": other.add_model(model),
                "signature": other.write("signature.json", signature),
                "options": other.write("options.json", options),
                "expected": other.add(expected, "expected"),
            }
            return other.read(other.run("conform.py", **arguments) / "conformed.json", _Conformed), digest


def _certificate(path: Path) -> certificate.Certificate:
    if not path.is_file():
        raise Invalid("there is no certificate.json beside the model: only translations by polyshare have one")
    known = read_certificate(path)
    widest = agreement.pretrained_tolerances(known.processing.noise) if known.processing else agreement.TOLERANCES
    agreement.tightened(msgspec.to_builtins(known.tolerances), widest)  # a registry could have loosened them
    if known.most_affected > agreement.MAX_AFFECTED:
        raise Invalid(f"the certificate accepts differences on {known.most_affected:.1%} of the inputs")
    return known


def _signature(known: certificate.Certificate) -> dict[str, Any]:
    """Rebuilds from the certificate the signature.json that the programs of `uv:gate` need."""
    return {
        "inputs": [
            {"name": one.name, "dtype": one.dtype, "shape": one.shape, **one.hints} for one in known.inputs.signature
        ],
        "outputs": [
            {name: value for name, value in msgspec.to_builtins(one).items() if name not in _MEASURED}
            for one in known.outputs
        ],
        "sizes": known.inputs.sizes,
        **known.rules(),
        "reads_cells": "file" in known.inputs.answered,
        "rows": known.inputs.rows,
        "row_size": known.inputs.row_size,
        "calibrated": known.reduction and known.reduction.calibrated,
        "classes": [],
    }


def _of_two_providers(reason: str, provider: str) -> str:
    """Reword a reason of agreement.judge, which compares a native model with ONNX Runtime."""
    for native, here in (
        ("ONNX Runtime failed", f"{provider} failed"),
        ("the native model refused", "ONNX Runtime on the CPU failed on"),
        (" natively", " on the CPU"),
    ):
        reason = reason.replace(native, here)
    return plain(reason)[:1000]


def _output(one: agreement.Output) -> Difference:
    judged = [m for origin, m in one.by_origin.items() if origin in one.judged]
    return Difference(
        name=plain(one.name),
        rows=sum(m.rows for m in judged),
        rows_outside=sum(m.rows_outside for m in judged),
        labels_differ=sum(m.labels_differ - m.labels_tied for m in judged),
        max_absolute=max((m.max_absolute for m in judged), default=0.0),
        max_relative=max((m.max_relative for m in judged), default=0.0),
        max_ulp=max((m.max_ulp for m in judged), default=0),
    )

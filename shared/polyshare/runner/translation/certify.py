"""Writes the certificate from the results of all runs, and the translation's metadata from the certificate.

The *gate* is the sandboxed program that checks the ONNX file, and compares it with the original, or *native*, model.
"""

from __future__ import annotations

import math
import platform
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

import msgspec

from polyshare.core.disk.hashing import hash_file
from polyshare.core.domain import decoding
from polyshare.core.domain.row_values import CALIBRATED
from polyshare.errors import printable
from polyshare.runner.translation import agreement, certificate, model_search
from polyshare.runner.translation.options import ConversionOptions
from polyshare.toolkit.rules import HINTS, ConvertedModel


@dataclass(kw_only=True)
class ConvertedSignature(ConvertedModel):
    """The signature.json that translate.py writes, with the types of the parts that the certificate takes over."""

    texts: dict[str, list[certificate.TextRule]] = field(default_factory=dict)
    processing: certificate.Processing | None = None
    allowed: dict[str, list[list[str | float | None] | None]] = field(default_factory=dict)

    def encoding(self, native: model_search.NativeModel) -> list[certificate.Feature]:
        """Returns the features that turn a table's columns into the model's only input.

        The description's own encoding takes precedence. Otherwise, each number of the input gets the column of its
        name.
        """
        if native.certified:
            return native.certified.inputs.encoding
        described = native.signature
        names = described.column_names if described.window else self.features or described.column_names
        if described.encoding or len(names) * described.window_rows != self.width():
            return described.encoding
        observed = native.observed.preprocessing.columns if native.observed else []
        bounds = [column.bounds for column in observed] if len(observed) == len(names) else [None] * len(names)
        imputed = () if described.window else set(self.imputed)
        return [certificate.Feature(name, bounds=bounds[at], imputed=at in imputed) for at, name in enumerate(names)]

    def width(self) -> int | None:
        """The numbers in a row, if the model has one input of numbers with a fixed size."""
        if len(self.inputs) != 1 or self.inputs[0].get("dtype") == "string":
            return None
        sizes = self.inputs[0].get("shape", [])[1:]
        return math.prod(sizes) if sizes and all(isinstance(size, int) for size in sizes) else None


class Facts(msgspec.Struct, frozen=True):
    """The gate's facts about the ONNX file and the test data."""

    ir: int
    opset: dict[str, int]
    operators: dict[str, int]
    parameters: int
    onnx: str
    runtime: str
    canonical_again: bool
    basis: Literal["data", "description", "none"]
    one_sided: list[str]  # comparisons in the graph that had the same outcome on all inputs
    test_data: str
    test_rows: int
    row_size: int = 0
    reduction: certificate.Reduction | None = None
    has_answers: bool = False  # whether the user's example has expected answers


@dataclass(frozen=True, slots=True)
class RunResults:
    """The files and environments of the runs, and their results apart from the measures."""

    folder: Path  # the native model's
    native: model_search.NativeModel
    model: Path  # the ONNX file
    data: Path | None  # its external data
    inputs: Path
    facts: Facts
    environments: tuple[str, str]  # of the native model, of the gate
    searched: certificate.Searched
    first: certificate.Disagreement | None


def certificate_of(
    results: RunResults,
    converted: ConvertedSignature,
    reason: str,
    measured: agreement.Measured,
    judged: tuple[agreement.Verdict, list[str]],
    options: ConversionOptions,
) -> certificate.Certificate:
    """The certificate. `reason` explains the dtype of the inputs; `judged` is the verdict with its reasons."""
    facts = results.facts
    verdict, reasons = _final_verdict(judged, facts)
    if reduction := facts.reduction:
        loss = max((one.share for one in measured.losses), default=0.0)
        reduction = msgspec.structs.replace(reduction, loss=loss, max_loss=options.max_loss, outputs=measured.losses)
        reasons = [*reasons, str(reduction)]
    positive = results.native.signature.positive_class
    certified = results.native.certified
    return certificate.Certificate(
        model=_native(results, converted),
        onnx=_onnx(results),
        converter=_converter(converted, reason),
        environments=certificate.Environments(*results.environments, platform.machine(), facts.onnx, facts.runtime),
        inputs=_inputs(results, converted, measured, options),
        tolerances=dict(options.tolerances),
        most_affected=options.most_affected,
        outputs=measured.outputs,
        class_agreement=agreement.bounds(measured),
        verdict=verdict,
        reasons=reasons,
        limits=[*_limits(facts, measured), *_own_limits(converted)],
        first_disagreement=results.first,
        schema=_schema(results.native),
        classes=list(converted.classes),
        processing=converted.processing,
        reduction=reduction,
        positive_class=msgspec.UNSET if positive is None else str(positive),
        alarm=results.native.signature.alarm or (certified.alarm if certified else msgspec.UNSET),
        boxes=results.native.boxes or msgspec.UNSET,
        compared_boxes=measured.boxes or msgspec.UNSET,
        mask=results.native.signature.mask or msgspec.UNSET,
    )


def _schema(native: model_search.NativeModel) -> certificate.Schema:
    if native.boxes or native.signature.mask:
        return "polyshare/agreement/5"
    return "polyshare/agreement/4" if native.signature.window else "polyshare/agreement/3"


def _final_verdict(judged: tuple[agreement.Verdict, list[str]], facts: Facts) -> tuple[agreement.Verdict, list[str]]:
    """The verdict on the measures, lowered if the file is not stable or if no real input is known."""
    verdict, reasons = judged
    if not facts.canonical_again:
        return "disagrees", ["the canonical form of the file is not stable: please report it", *reasons]
    if verdict not in ("disagrees", "untested") and facts.basis == "none":
        return "agrees_on_generated_inputs", reasons
    return judged


def _native(results: RunResults, converted: ConvertedSignature) -> certificate.Native:
    files = sorted(path for path in results.folder.rglob("*") if path.is_file())
    left_out = [*converted.unused, *converted.other_models, *converted.other_items, *converted.attributes]
    return certificate.Native(
        files=[file_of(path, results.folder) for path in files],
        file=results.native.file,
        kind=converted.model,
        framework=converted.framework,
        framework_version=converted.framework_version,
        loaded_by=converted.loaded_by,
        untrusted_types=converted.untrusted_types[:1000],
        left_out=list(dict.fromkeys(left_out))[:1000],
    )


def _onnx(results: RunResults) -> certificate.Onnx:
    facts = results.facts
    digest = hash_file(results.model).digest
    data = file_of(results.data, results.data.parent) if results.data else None
    return certificate.Onnx(digest.size, str(digest), facts.ir, facts.opset, facts.operators, facts.parameters, data)


def _converter(converted: ConvertedSignature, dtype_reason: str) -> certificate.Converter:
    floats = [str(one["dtype"]) for one in converted.inputs if str(one["dtype"]).startswith("float")]
    if floats:
        dtype = floats[0]
    else:
        dtype, dtype_reason = "none", "no floating-point inputs"
    return certificate.Converter(
        translator=converted.translator,
        name=converted.converter,
        version=converted.converter_version,
        dtype=dtype,
        dtype_reason=dtype_reason,
    )


def _inputs(
    results: RunResults, converted: ConvertedSignature, measured: agreement.Measured, options: ConversionOptions
) -> certificate.Inputs:
    facts, described = results.facts, results.native.signature
    certified = results.native.certified
    differing = [] if facts.reduction else measured.differing  # a reduced model is expected to differ
    return certificate.Inputs(
        signature=[_input(one) for one in converted.inputs],
        digest=str(hash_file(results.inputs).digest),
        basis=facts.basis,
        test_data=facts.test_data,
        test_rows=facts.test_rows,
        answered=measured.answered,
        native_refusals=measured.native_refusals,
        onnx_failures=measured.onnx_failures,
        sizes=converted.sizes,
        encoding=converted.encoding(results.native),
        target=described.only_target,
        rows=options.rows,
        searched=results.searched,
        reading=described.reading,
        example=options.example,
        row_size=facts.row_size,
        differing=[one[:200] for one in differing[:20]],
        texts=converted.texts,
        targets=described.targets,
        series=described.series,
        image=described.image,
        window=described.window or msgspec.UNSET,
        sound=described.sound or msgspec.UNSET,
        allowed=converted.allowed or msgspec.UNSET,
        needed=converted.needed or msgspec.UNSET,
        refuses_nan=certified.inputs.needs_values() if certified else msgspec.UNSET,
    )


def _limits(facts: Facts, measured: agreement.Measured) -> list[str]:
    limits = list(certificate.LIMITS)
    opens = sorted({operator for output in measured.outputs for operator in output.nan_open})
    if opens and "nan" in measured.answered:
        limits.append(f"{certificate.NAN_OPEN} {', '.join(opens)}.")
    if not facts.test_rows:
        limits.append(f"{certificate.GENERATED_ONLY} {facts.test_data}.")
    if facts.one_sided:
        limits.append(f"{certificate.UNTESTED} {'; '.join(facts.one_sided)[:2000]}.")
    if measured.stability.regrouped:
        limits.append(certificate.BATCHWISE)
    if facts.reduction and "DynamicQuantizeLinear" in facts.operators:
        limits.append(certificate.SHARED_SCALE)
    if any(name.startswith("com.microsoft.") for name in facts.operators):
        limits.append(certificate.RUNTIME_ONLY)
    return limits


def _own_limits(converted: ConvertedSignature) -> list[str]:
    widened = [certificate.WIDENED.format(converted.half_type[:20])] if converted.half_type else []
    return [*widened, *(one[:1000] for one in converted.limits[:20])]


def _input(one: dict[str, Any]) -> certificate.Input:
    hints = {name: one[name] for name in HINTS if name in one}
    return decoding.convert({**one, "hints": hints}, certificate.Input)


def file_of(path: Path, folder: Path) -> certificate.File:
    digest = hash_file(path).digest
    return certificate.File(str(path.relative_to(folder)), digest.size, str(digest))


def metadata_of(document: certificate.Certificate, notes: list[str]) -> dict[str, str | int | float]:
    """The fields of the translation's metadata."""
    judged = [m for o in document.outputs for origin, m in o.by_origin.items() if origin in o.judged]
    fields: dict[str, str | int | float] = {
        "format": "onnx",
        "framework": document.model.framework,
        "framework_version": document.model.framework_version,
        "model_kind": document.model.kind[:200],
        "opset": document.onnx.opset["ai.onnx"],
        "ir": document.onnx.ir,
        "parameters": document.onnx.parameters,
        "converter": f"{document.converter.name} {document.converter.version}",
        "input_dtype": document.converter.dtype,
        "agreement": document.verdict.replace("_", " "),
        "rows_compared": sum(a.both for o, a in document.inputs.answered.items() if o in agreement.JUDGED),
        "max_absolute_difference": max((m.max_absolute for m in judged), default=0.0),
        "test_data": "registered" if document.inputs.test_rows else "generated inputs only",
    }
    if checked := document.preprocessing:
        fields["preprocessing"] = checked.takes
        fields["notes"] = "\n".join(map(printable, notes))[:2000]
    if document.answers:
        fields["answers"] = printable(document.answers.reason)
    if document.standalone:
        fields["standalone"] = printable(str(document.standalone))
    if window := document.inputs.window:
        fields["window"] = window.rows
    if document.processing:
        fields["task"] = document.processing.task
    if document.reduction:
        fields |= {"loss": document.reduction.loss, "reduction": "; ".join(document.reasons)[:500]}
        fields[CALIBRATED] = "yes" if document.reduction.calibrated else "no"
    elif document.class_agreement:
        one = document.class_agreement[0]
        fields["class_agreement"] = one.agreeing / one.rows
        fields["class_agreement_lower_bound"] = one.lower_bound
    return fields

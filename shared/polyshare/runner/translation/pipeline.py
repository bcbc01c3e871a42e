"""Translates a model to ONNX, checks the result, and writes its certificate.

A converter writes the ONNX file. The *gate* checks that file and chooses inputs. The original, or *native*, model
answers them, and the gate compares both models' answers. Further *rounds* search for larger differences.

This is the trusted side. It loads no model and no framework. It starts the runs, each in its own sandbox, carries files
between them, and judges the measures.
"""

from __future__ import annotations

import json
import re
import shutil
from collections.abc import Callable, Mapping
from contextlib import ExitStack, suppress
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TypeVar

import msgspec

from polyshare.core.disk.hashing import hash_file
from polyshare.core.domain.translations import CHECKED_EXAMPLES, OTHER_ANSWERS
from polyshare.errors import Invalid
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared
from polyshare.runner.translation import (
    agreement,
    answers,
    certificate,
    certify,
    isolated_find,
    model_search,
    preprocessing,
    standalone,
    translators,
    untrusted_files,
)
from polyshare.runner.translation.answers import MissingStep, OtherAnswers
from polyshare.runner.translation.claims import Evidence
from polyshare.runner.translation.description import AFTER_THE_MODEL, ParsedDescription
from polyshare.runner.translation.dialogue import Dialogue
from polyshare.runner.translation.missing_steps import OWN_OUTPUTS
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.recognition import pretrained
from polyshare.runner.translation.runs import BASES, DATA, MAX_JSON, Execute, LimitExceeded, Runs, TranslationFailed
from polyshare.toolkit.model_files import content, formats
from polyshare.toolkit.reports import Topic, counted
from polyshare.toolkit.rules import takes_images

__all__ = ["Translated", "TranslationFailed", "translate"]

SEARCHES = 3  # rounds of the search for disagreement


@dataclass(frozen=True, slots=True)
class Translated:
    """The files and the metadata of a translation."""

    model: Path
    certificate: Path
    metadata: dict[str, str | int | float]


def translate(
    execute: Execute,
    *,
    work: Path,
    model: Path,
    data: Path | None = None,
    code: Path | None = None,
    bases: Mapping[str, Path] = {},
    work_files: Path | None = None,
    options: ConversionOptions | None = None,
    prepare: Callable[[str], Prepared],
    limits: Limits | None = None,
    concurrent: bool = True,
    find: Callable[..., model_search.NativeModel] = isolated_find.find_model_isolated,
) -> Translated:
    """Translate the model in folder `model` and certify the translation; `work` is an empty folder.

    Whatever the outcome, `work` gets the logs, and any errors of the data loader in the file MESSAGES.

    `data` is a folder with rows like those that the model is used on: registered test data, else training data.
    `code` is the source of the model's training, and `bases` are the inputs of that training that an adapter needs.
    `work_files` is a folder with the examples that the training has left, and with its live model's answers.

    `execute` runs a command in a sandbox, from several threads at once if `concurrent`; `prepare` prepares an
    environment; `find` finds the model and its translator. The sandbox reads our files as another user, so
    the umask must be 022. Raises TranslationFailed, or Invalid if there is no model that can be translated.
    """
    options = options or ConversionOptions()
    native = find(model, options.file, options.signature)
    if options.own_outputs:
        native = model_search.with_own_outputs(native)
    if native.boxes and options.reduced:
        raise Invalid(f"the loss of a detector in {options.reduced} can't be measured: translate without --dtype")
    if not options.example and not preprocessing.takes_registered_rows(native):
        data = None
    environments = prepare(native.translator.environment), prepare(translators.GATE)
    limits = limits or Limits()
    runs = Runs(execute, work, model, data, native, *environments, limits, concurrent, work / "processor", code, bases)
    _copy_processor(runs)
    try:
        return _translate(runs, options, work_files)
    except OtherAnswers:
        if _has_only_observed_way_out(native, options):  # the examples may show that the program keeps its codes
            (work / "again").mkdir()
            with suppress(OtherAnswers, MissingStep):
                bare = replace(runs, work=work / "again", native=model_search.with_own_outputs(native))
                return _translate(bare, options, work_files)
        raise
    except TranslationFailed as error:
        runs.tell_privately(answers.observers_messages(error.message, work_files), Topic.ERROR)
        raise


def _has_only_observed_way_out(native: model_search.NativeModel, options: ConversionOptions) -> bool:
    is_stated = bool((options.signature or {}).keys() & AFTER_THE_MODEL)
    return not is_stated and native.observed is not None and any(map(native.signature.stated.get, AFTER_THE_MODEL))


def _translate(runs: Runs, options: ConversionOptions, work_files: Path | None) -> Translated:
    result = runs.work / "result"
    path = result / "certificate.json"
    with ExitStack() as stack:
        gated, document, evidence = _certified(runs, options, path, stack)
        if not standalone.can_have(document):  # the gate uses much memory, and has nothing more to do
            gated.gate.end()
        evidence = _with_checked_answers(runs, evidence, document, result, work_files, gated.facts.has_answers)
        if (findings := evidence.missing_steps()) and not options.compares_files:
            raise MissingStep(findings, OWN_OUTPUTS)
        checked = evidence.checked
        if checked and not checked.problem and len(checked.columns) == gated.converted.width():
            named = msgspec.structs.replace(document.inputs, encoding=list(map(certificate.Feature, checked.columns)))
            document = msgspec.structs.replace(document, inputs=named)
        document = _write(document, evidence, path)
        if not options.compares_files:
            added = standalone.add(runs, gated.gate, document, result, options.charset)
            document = _write(msgspec.structs.replace(document, standalone=added), evidence, path)
    metadata = certify.metadata_of(document, evidence.notes())
    if evidence.checked and evidence.checked.problem:
        metadata[OTHER_ANSWERS] = evidence.checked.problem
    elif evidence.checked:
        metadata[CHECKED_EXAMPLES] = evidence.checked.examples
    return Translated(result / "model.onnx", path, metadata)


def _certified(
    runs: Runs, options: ConversionOptions, path: Path, stack: ExitStack
) -> tuple[_Gated, certificate.Certificate, Evidence]:
    """Convert the model and compare both. The certificate goes to `path`, in a new folder with the files."""
    native_answers = stack.enter_context(runs.answers("native"))
    gated = _gated(runs, options, stack)
    compared = _compared(runs, gated, native_answers)
    native_answers.end()
    measured = compared.measured
    verdict = agreement.judge(measured, options.most_affected)
    if options.reduced:
        verdict = agreement.judge_loss(measured, options.max_loss)
    first = None
    if verdict[0] == "disagrees" and compared.outside is not None and gated.converted.stages:
        first = _first_disagreement(runs, gated, compared.outside)
    pinned = runs.framework.reference, runs.gate_environment.reference
    results = certify.RunResults(
        runs.model, runs.native, gated.model, gated.data, gated.inputs, gated.facts, pinned, compared.searched, first
    )
    document = certify.certificate_of(results, gated.converted, gated.reason, measured, verdict, gated.options)
    evidence = Evidence(runs.native, gated.converted, options, is_batchwise=bool(measured.stability.regrouped))
    path.parent.mkdir()
    document = _write(document, evidence, path)
    if document.verdict == "disagrees":
        raise TranslationFailed(". ".join([*gated.converted.caveats, _disagreement(document)]), path)
    files = [gated.model]
    if gated.data:
        files.append(gated.data)
    if document.processing:
        files += runs.processor.iterdir()
    for file in files:
        file.rename(path.with_name(file.name))
    return gated, document, evidence


def _with_checked_answers(
    runs: Runs,
    evidence: Evidence,
    document: certificate.Certificate,
    result: Path,
    work_files: Path | None,
    has_users_examples: bool,
) -> Evidence:
    """Compare the predictor with the examples and with the live model. Raises OtherAnswers."""
    options, described = evidence.options, runs.native.signature
    is_bare = options.own_outputs or ("window", None) in (options.signature or {}).items()
    examples = None if is_bare else answers.of_program(runs, work_files)
    if has_users_examples:
        examples = runs.data
    is_comparable = not (options.own_outputs or options.reduced or evidence.is_batchwise)
    live = answers.of_live_model(runs, work_files) if is_comparable else None
    if not (examples or live):
        return evidence

    rules = runs.write("rules.json", document.rules() | {"preprocessing": None})  # the rows count as declared
    stated = described.for_translator()
    steps = json.dumps({name: stated.get(name) for name in ("answer_scale", "threshold", "alarm", "boxes")})
    charset = options.charset if has_users_examples else None  # a program writes its examples in Unicode
    paths = {"model": result, "rules": rules, "examples": examples, "live": live}
    found = runs.check_answers(paths, {"charset": charset, "steps": steps}, answers.AnswerResults)
    evidence = replace(evidence, checked=found.checked, live=found.live)

    may_differ = options.reduced or (runs.native.is_checkpoint and not has_users_examples)
    if found.checked and found.checked.problem and not may_differ:
        is_refuted = bool(found.checked.differences) and evidence.preprocessing().takes != "prepared"
        raise OtherAnswers(found.checked, evidence.likely_causes(), document.onnx.digest if is_refuted else "")
    return evidence


def _write(document: certificate.Certificate, evidence: Evidence, path: Path) -> certificate.Certificate:
    """Add the claims about inputs and answers to a certificate, and write it."""
    document = msgspec.structs.replace(document, preprocessing=evidence.preprocessing(), answers=evidence.answers())
    try:
        path.write_bytes(document.encode())
    except ValueError as error:
        raise TranslationFailed(f"the signature has a number that JSON can't represent: {error}") from error
    return document


def _disagreement(document: certificate.Certificate) -> str:
    message = f"the translation does not agree with the model: {'; '.join(document.reasons)}"
    if first := document.first_disagreement:
        message += f"; the first disagreement is at {first.stage or first.operator}"
    if document.inputs.differing:
        message += f". Inputs that differ: {'; '.join(document.inputs.differing)}"
    return message


def _copy_processor(runs: Runs) -> None:
    """Give the gate the model's tokenizer or preprocessor, without the model."""
    runs.processor.mkdir()
    folder, _ = _processor(runs)
    if folder is None:
        return
    for path in folder.iterdir():
        if formats.PRETRAINED_PROCESSOR.fullmatch(path.name) and content.is_file(path):
            shutil.copyfile(path, runs.processor / path.name)


def _processor(runs: Runs) -> tuple[Path | None, str | None]:
    """The folder of the model's tokenizer or preprocessor, and its path for the converter."""
    folder = pretrained.processor_folder(runs.model, runs.native.file)
    if folder is None:
        return None, None
    if base := pretrained.base_with_processor(folder, runs.bases):
        channel, inner = base
        return runs.bases[channel] / inner, f"{BASES}/{channel}/{inner}"
    return folder, str(folder.relative_to(runs.model))


@dataclass(frozen=True, slots=True)
class _Gated:
    """A conversion that passed the gate."""

    gate: Dialogue
    converted: certify.ConvertedSignature
    reason: str  # for the dtype of its floating-point inputs
    signature: Path
    model: Path
    data: Path | None
    inputs: Path
    facts: certify.Facts
    options: ConversionOptions  # with the tolerances for this model


def _gated(runs: Runs, options: ConversionOptions, stack: ExitStack) -> _Gated:
    """Convert the model and pass the gate. Without a requested dtype, try float64 before float32."""
    gate = stack.enter_context(runs.gate("gate"))
    candidate, converted = _convert(runs, options, "float32" if options.reduced else options.dtype, "1")
    try:
        return _pass(runs, gate, options, candidate, converted, converted.dtype_reason, "1")
    except LimitExceeded:
        raise
    except TranslationFailed as error:
        if options.dtype or converted.dtype != "float64":
            raise
        first = error
    gate.end()
    gate = stack.enter_context(runs.gate("gate-again"))
    try:
        candidate, converted = _convert(runs, options, "float32", "2")
    except LimitExceeded:
        raise
    except TranslationFailed as error:  # such as for an ONNX file, whose types are fixed
        raise first from error
    try:
        reason = f"float64 was tried first: {first.message}"[:1000]
        return _pass(runs, gate, options, candidate, converted, reason, "2")
    except TranslationFailed as error:
        raise error from first


def _convert(
    runs: Runs, options: ConversionOptions, dtype: str | None, attempt: str
) -> tuple[Path, certify.ConvertedSignature]:
    document = {
        "opset": options.opset or runs.native.translator.opset,
        "dtype": dtype,
        "stated": runs.native.signature.for_translator() | {"own_outputs": options.own_outputs},
        "processor": _processor(runs)[1],
        "unobserved": runs.native.observed and runs.native.observed.problem,
    }
    candidate, converted = runs.convert(f"convert-{attempt}", runs.write(f"options-{attempt}.json", document))
    return candidate, _described(converted, runs)


def _described(converted: certify.ConvertedSignature, runs: Runs) -> certify.ConvertedSignature:
    """A converter's signature, with the parts of the model's description that are the same for all frameworks."""
    described = runs.native.signature
    if described.boxes or described.mask:
        _check_finder(converted, described)
    if converted.processing:
        files = sorted(path.name for path in runs.processor.iterdir())
        length = min(converted.processing.max_length, described.max_length or converted.processing.max_length)
        processing = msgspec.structs.replace(converted.processing, files=files, max_length=length)
        return replace(converted, processing=processing)
    if described.answer_scale and not converted.answer_scale:
        raise TranslationFailed("this translator is too old to undo the scaler of the targets: upgrade polyshare")
    if described.window and converted.width() != described.window.rows * len(described.column_names):
        columns = counted(len(described.column_names), "column")
        shapes = ", ".join(str(one.get("shape", [])[1:]) for one in converted.inputs)
        raise TranslationFailed(
            f"a window has {described.window.rows} rows of {columns}, but the model takes "
            f'{shapes[:200]}: correct "window" or "columns"'
        )
    if certified := runs.native.certified:
        rules = certified.rules()
        classes = converted.classes or certified.classes or rules["classes"]
        texts = certified.inputs.texts
        return replace(converted, texts=texts, allowed=rules["allowed"], needed=rules["needed"], classes=classes)
    texts = converted.texts
    if [one.get("dtype") for one in converted.inputs] == ["string"] and described.column_names and not texts:
        name = converted.inputs[0]["name"]
        if described.column_names != [name]:
            texts = {name: [certificate.TextRule(column) for column in described.column_names]}
    inputs = preprocessing.with_ranges(converted.inputs, runs.native)
    return replace(converted, inputs=inputs, texts=texts)


def _check_finder(converted: certify.ConvertedSignature, described: ParsedDescription) -> None:
    """Raises TranslationFailed unless a model can answer with the described boxes or mask."""
    if converted.processing or not takes_images(converted.inputs):
        raise TranslationFailed('"boxes" and "mask" need a network of your own whose only input is a batch of images')
    is_scaled = not described.image or any(step.divide or step.mean for step in described.image)
    if described.boxes and not is_scaled and converted.inputs[0]["dtype"].startswith("float"):
        raise TranslationFailed(
            'the steps leave the pixels from 0 to 255, but such detectors take 0 to 1: add {"divide": 255} to "image". '
            'If this one takes 0 to 255, add {"divide": 1}'
        )


def _pass(
    runs: Runs,
    gate: Dialogue,
    options: ConversionOptions,
    candidate: Path,
    converted: certify.ConvertedSignature,
    reason: str,
    attempt: str,
) -> _Gated:
    if converted.processing and options.tolerances == agreement.TOLERANCES:
        options = replace(options, tolerances=agreement.pretrained_tolerances(converted.processing.noise))
    elif converted.has_spectrum and options.tolerances == agreement.TOLERANCES:
        options = replace(options, tolerances=agreement.SPECTRUM_TOLERANCES)
    chosen = {name: getattr(options, name) for name in ("rows", "example", "charset", "reduced", "tolerances")}
    chosen["opset"] = options.opset or runs.native.translator.opset
    described = runs.native.signature
    document = {**msgspec.to_builtins(converted), "target": described.only_target, "reading": described.reading}
    document["targets"] = described.targets
    document["encoding"] = converted.encoding(runs.native)
    document["image"] = described.image
    document["boxes"] = runs.native.boxes
    document["mask"] = described.mask
    document["sound"] = described.sound
    document["window"] = described.window
    document["series"] = described.series
    document["preprocessing"] = Evidence(runs.native, converted, options).preprocessing()
    if described.encoding or described.reading or described.window:  # only our own loader can make its inputs
        document["reads_cells"] = False
    signature = runs.write(f"signature-{attempt}.json", document)
    files = {path.name: path for path in (candidate, candidate.with_name(DATA)) if path.exists()}
    files |= {"signature.json": signature, "options.json": runs.write(f"gate-options-{attempt}.json", chosen)}
    request = runs.write(f"gate-{attempt}.json", {"do": "gate"})
    answer = gate.ask({**files, "json": request}, ["json"], optional=["model.onnx", DATA, "inputs.npz"])
    result = _decode(answer["json"], _Passed)
    runs.tell_privately(dict.fromkeys(map(_with_own_option, result.messages)), Topic.UNUSED)
    if result.unreadable:
        runs.tell_privately([_with_own_option(result.unreadable)], Topic.ERROR)
        raise LimitExceeded("the example can't be used")
    if result.facts is None or "model.onnx" not in answer or "inputs.npz" not in answer:
        raise TranslationFailed(". ".join([*converted.caveats, f"the gate refused the model: {result.refused}"]))
    made = answer["model.onnx"], answer.get(DATA), answer["inputs.npz"]
    return _Gated(gate, converted, reason, signature, *made, result.facts, options)


def _with_own_option(message: str) -> str:
    """Reword the data loader's advice about the parameter charset, for which `translate` has an option."""
    return re.sub(r"(--param )?\bcharset=", "--charset ", message)


@dataclass(frozen=True, slots=True)
class _Compared:
    """The result of all rounds."""

    measured: agreement.Measured
    searched: certificate.Searched
    outside: Path | None  # inputs with answers outside the tolerance


def _compared(runs: Runs, gated: _Gated, model: Dialogue) -> _Compared:
    """Compare both models on the gate's inputs, then on those that a search derives from the largest differences."""
    inputs, digests = gated.inputs, []
    for number in range(SEARCHES + 1):
        try:
            native = model.ask({"/signature.json": gated.signature, "npz": inputs}, ["json", "npz"])
        except Invalid as error:
            raise TranslationFailed(f"the native run left no usable answers: {error}") from error
        search = number if number < SEARCHES else None
        request = runs.write(f"compare-{number}.json", {"do": "compare", "search": search})
        files = {"errors.json": native["json"], "answers.npz": native["npz"], "json": request}
        answer = gated.gate.ask(files, ["json"], optional=["inputs.npz"])
        result = _decode(answer["json"], _Measures)
        if result.more != "search" or "inputs.npz" not in answer:
            break
        inputs = answer["inputs.npz"]
        digests.append(str(hash_file(inputs).digest))
    searched = certificate.Searched(digests, result.measures.ratios)
    return _Compared(result.measures, searched, answer.get("inputs.npz") if result.more == "where" else None)


def _first_disagreement(runs: Runs, gated: _Gated, outside: Path) -> certificate.Disagreement | None:
    """Locate the first disagreement on inputs outside the tolerance; None if the native run fails."""
    try:
        with runs.answers("stages", stages=True) as model:
            native = model.ask({"/signature.json": gated.signature, "npz": outside}, ["json", "npz"])
        request = runs.write("find.json", {"do": "find"})
        answer = gated.gate.ask({"stages.npz": native["npz"], "json": request}, ["json"])
        return _decode(answer["json"], _Found).first
    except (TranslationFailed, Invalid):
        return None


class _Passed(msgspec.Struct, frozen=True):
    facts: certify.Facts | None = None
    refused: str = ""
    unreadable: str = ""
    messages: list[str] = []


class _Measures(msgspec.Struct, frozen=True):
    measures: agreement.Measured
    more: str  # "search": inputs of the next round; "where": rows outside the tolerance; "": no inputs


class _Found(msgspec.Struct, frozen=True):
    first: certificate.Disagreement | None


T = TypeVar("T")


def _decode(answer: Path, kind: type[T]) -> T:
    try:
        return untrusted_files.decode(answer, MAX_JSON, kind)
    except Invalid as error:
        raise TranslationFailed(f"the gate left no usable answer: {error}") from error

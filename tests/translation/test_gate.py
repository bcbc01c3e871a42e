"""The gate and the certificate on handwritten models: every signature, and conversion faults of each kind."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import jsonschema
import pytest

from harness.translation.workshop import Workshop, handmade_translator, prepare
from polyshare.runner.sandbox.run import Prepared
from polyshare.runner.translation import agreement, certificate
from polyshare.runner.translation.certificate import Certificate
from polyshare.runner.translation.description import ParsedDescription
from polyshare.runner.translation.model_search import NativeModel
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.runner.translation.translators import Translator

pytestmark = pytest.mark.slow

SCHEMA = json.loads(Path(certificate.__file__).with_name("certificate.schema.json").read_text("utf-8"))


@pytest.fixture(scope="module")
def handmade(tmp_path_factory: pytest.TempPathFactory) -> Prepared:
    return handmade_translator(tmp_path_factory.mktemp("programs"))


@pytest.fixture
def translate(handmade: Prepared, tmp_path: Path) -> Callable[..., Certificate]:
    """Translate a handwritten model; returns its certificate, which must match the published schema."""

    def prepared(reference: str) -> Prepared:
        return handmade if reference == "uv:handmade" else prepare(reference)

    def found(*_: object) -> NativeModel:
        translator = Translator("handmade", "uv:handmade", ("handmade",), lambda _path: True, "case.json", 21)
        return NativeModel(translator, "case.json", ParsedDescription())

    def certified(
        case: str,
        fault: str = "",
        *,
        quirk: str = "",
        options: ConversionOptions | None = None,
        beside: bool = True,
        opset: int = 0,
    ) -> Certificate:
        (tmp_path / "model").mkdir(exist_ok=True)
        (tmp_path / "model" / "case.json").write_text(
            json.dumps({"case": case, "fault": fault, "opset": opset, "quirk": quirk})
        )
        work = tmp_path / f"w{len(list(tmp_path.iterdir()))}"
        workshop = Workshop(work, find=found, prepare=prepared, beside=beside)
        try:
            path = workshop.translate(tmp_path, options).certificate
        except TranslationFailed as error:
            if error.report is None:
                raise
            path = error.report
        jsonschema.validate(json.loads(path.read_bytes()), SCHEMA)
        return certificate.decode_certificate(path.read_bytes())

    return certified


def test_multiple_input_types_ranks_and_outputs_agree(translate) -> None:
    document = translate("heads")
    assert (document.verdict, document.reasons) == ("agrees_on_generated_inputs", [])
    assert [one.name for one in document.outputs] == ["kind", "label", "each", "mood"]
    assert all(one.native_refused == one.onnx_failed == 0 for one in document.inputs.answered.values())
    # `label` is compared directly; `each` has no label, so each position is compared by its largest score.
    assert {one.output for one in document.class_agreement} == {"label", "each"}
    assert document.inputs.answered["searched"].rows > 0
    assert document.inputs.answered["empty"].both == 1


@pytest.mark.parametrize(
    "case",
    [
        "fixed",
        "recurrent",
        "quantised",
        *(
            pytest.param(case, marks=pytest.mark.exhaustive)
            for case in ("images", "prices", "types", "dynamic", "straight")
        ),
    ],
)
def test_models_of_every_kind_agree(case, translate) -> None:
    document = translate(case)
    assert document.verdict != "disagrees"


# Model, fault, and the model stage (or else the operator) that the report names as the first disagreement.
LIGHT = (
    ("heads", "swapped_outputs", ""),
    ("heads", "class_names", "label (Gather)"),
    ("prices", "float16_overflow", "Cast"),
    ("straight", "far_away", "MatMul"),
    ("recurrent", "lost_direction", "each (LSTM)"),
)
REST = (
    ("heads", "old_softmax", "each (Softmax)"),
    ("heads", "baked_length", "pooled (ReduceSum)"),
    ("images", "transposed_weights", "logits (Gemm)"),
    ("images", "transposed_kernel", "convolved (Conv)"),
    ("images", "missing_softmax", "kind (Softmax)"),
    ("images", "dropped_preprocessing", "centred (Sub)"),
    ("images", "wrong_padding", "convolved (Conv)"),
    ("images", "wrong_default", "bent (LeakyRelu)"),
    ("images", "missing_bias", "logits (Gemm)"),
    ("images", "normalisation_epsilon", "normed (BatchNormalization)"),
    ("images", "resize_mode", "larger (Resize)"),
    ("images", "counted_padding", "halved (AveragePool)"),
    ("dynamic", "not_quantised", "q (DynamicQuantizeLinear)"),
    ("quantised", "off_by_a_step", "y (QuantizeLinear)"),
)


@pytest.mark.parametrize(
    ("case", "fault", "stage"), [*LIGHT, *(pytest.param(*one, marks=pytest.mark.exhaustive) for one in REST)]
)
def test_conversion_fault_is_rejected_and_located(case, fault, stage, translate) -> None:
    document = translate(case, fault, options=ConversionOptions(rows=64))
    assert document.verdict == "disagrees"
    assert document.reasons
    first = document.first_disagreement
    assert (first.stage or first.operator if first else "") == stage


@pytest.mark.parametrize(
    ("quirk", "reason"),
    [("calls", agreement.REPEATED), ("rows", agreement.REGROUPED), ("batch", agreement.REGROUPED)],
)
def test_unstable_model_is_not_certified(quirk, reason, translate) -> None:
    document = translate("straight", quirk=quirk)
    assert document.verdict == "disagrees"
    assert reason in document.reasons[0]


def test_rare_branches_are_taken_and_dead_ones_named(translate) -> None:
    document = translate("branches")
    assert (document.verdict, document.reasons) == ("agrees", [])
    (limit,) = [one for one in document.limits if one.startswith(certificate.UNTESTED)]
    assert limit == f"{certificate.UNTESTED} Less(…, -1) was never true."
    assert translate("branches", "wrong_branch").verdict == "disagrees"


def test_model_without_known_inputs_agrees_only_on_generated_ones(translate) -> None:
    document = translate("straight")
    assert (document.verdict, document.inputs.basis) == ("agrees_on_generated_inputs", "none")


def test_search_finds_errors_that_random_rows_miss(translate) -> None:
    document = translate("straight", "far_away")
    assert document.verdict == "disagrees"
    assert document.outputs[0].by_origin["searched"].rows_outside
    assert document.inputs.searched is not None
    first, *_, last = document.inputs.searched.ratios
    assert first < 1 < last


def test_sequential_and_parallel_runs_give_the_same_certificate(translate) -> None:
    assert translate("fixed", beside=False).encode() == translate("fixed").encode()


def test_candidate_with_wrong_opset_is_rejected(translate) -> None:
    with pytest.raises(TranslationFailed, match="opset 21 was requested, but the model has 20"):
        translate("straight", opset=20)

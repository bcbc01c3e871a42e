"""Small networks in the layout of the Hugging Face Hub: lengths, padding, texts, reduced types and large files."""

import csv
import shutil

import numpy as np
import pytest

from harness.paths import CACHE, TRANSLATION
from harness.translation import workshop
from harness.translation.workshop import Workshop
from harness.worlds import served_model
from polyshare.errors import Mismatch
from polyshare.runner.hardware.conform import check_conformance
from polyshare.runner.hardware.providers import Target, named
from polyshare.runner.hardware.run import InputPath, limits_for, run_onnx
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation import certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import TranslationFailed
from polyshare.toolkit.inference import Predictor

pytestmark = pytest.mark.slow
CPU = Target(named("cpu"))


def call(function, folder):
    workshop.run("uv:gate", str(TRANSLATION / "repositories.py"), function, str(folder))
    return folder


def translate(name, folder, options=None, **more):
    made = Workshop(folder / "work", **more).translate(call(name, folder), options)
    return made.model, certificate.decode_certificate(made.certificate.read_bytes())


def conforms(model, folder):
    found = check_conformance(model.parent, CPU, data=folder / "test", cache=CACHE, limits=limits_for(model))
    return found.outcome == "MATCH" and found.as_certified


def test_texts_in_and_labels_out(tmp_path):
    model, document = translate("sentiment", tmp_path, beside=False)
    assert (document.verdict, document.inputs.test_data) == ("agrees", "20 of 20 texts")
    assert document.processing.files == ["config.json", "vocab.txt"]
    assert conforms(model, tmp_path)

    (texts := tmp_path / "texts.txt").write_text("Good, good film\n\nBAD bad\n" + "good " * 400)
    ran = run_onnx(model, [InputPath("", texts)], CPU, cache=CACHE, output=tmp_path / "out.csv")
    rows = [(row["line"], row["label"]) for row in csv.DictReader((tmp_path / "out.csv").read_text().splitlines())]
    assert rows == [("1", "POSITIVE"), ("3", "NEGATIVE"), ("4", "POSITIVE")]
    assert ran.notices == [
        "left out: 1 empty row in texts.txt, line 2",
        "warning: texts.txt, line 4 has 402 tokens, and is cut to the model's 300",
    ]

    np.savez(tmp_path / "x.npz", input_ids=[[7, 7]], attention_mask=[[1, 1]])
    assert run_onnx(model, [InputPath("", tmp_path / "x.npz")], CPU, cache=CACHE).outputs[-1].values == ["NEGATIVE"]

    (table := tmp_path / "table.csv").write_text("id,review\n007,good film\n008,bad\n")
    ran = run_onnx(model, [InputPath("", table)], CPU, cache=CACHE, keep=["id"])
    assert [list(row.values())[:3] for row in ran.rows] == [
        ["good film", "007", "POSITIVE"],
        ["bad", "008", "NEGATIVE"],
    ]

    served, texts = served_model.as_model(Predictor(model, document.rules())), ["good", "bad"]
    assert len(served.predictor.warm_up()) == 1
    for data in (texts, {"text": texts}, [{"id": 1, "text": "good"}, {"id": 2, "text": "bad"}]):
        found = served_model.call(served, "/predict", json=data).json()["predictions"]
        assert [row["label"] for row in found] == ["POSITIVE", "NEGATIVE"]
    request = {"inputs": [{"name": "text", "datatype": "BYTES", "shape": [2], "data": texts}]}
    answer = served_model.call(served, "/v2/models/late/infer", json=request)
    assert answer.json()["outputs"][0]["data"] == ["POSITIVE", "NEGATIVE"]


@pytest.mark.in_ci("one_word")
@pytest.mark.parametrize(
    ("fault", "named_input"),
    [
        ("last_position", r"generated input_ids of shape \[1, 300\]$"),
        ("right_padding_only", r"generated input_ids of shape \[3, 17\], padded on the left"),
        ("one_word", "registered text 8(;|$)"),
    ],
)
def test_a_refusal_names_the_inputs(fault, named_input, tmp_path):
    with pytest.raises(TranslationFailed, match=f"Inputs that differ: {named_input}") as raised:
        translate("sentiment", tmp_path, tamper=lambda program, out: program == "translate.py" and call(fault, out))
    assert "bad w7" not in raised.value.report.read_text()


@pytest.mark.in_ci("int8")
@pytest.mark.parametrize(
    ("name", "dtype", "share", "error", "rows"),
    [
        ("sentiment", "int8", 0.3, 0.2, 20),
        ("convolution", "float16", 0.51, 1e-3, 60),
        ("convolution", "int8", 0.3, 0.05, 40),  # a third of the rows calibrate it
    ],
)
def test_a_reduced_model_states_its_loss(name, dtype, share, error, rows, tmp_path):
    model, document = translate(name, tmp_path, ConversionOptions(dtype=dtype, max_loss=0.05))
    found = document.reduction
    assert document.verdict == "approximates"
    assert found.size == model.stat().st_size < share * (tmp_path / "model/onnx/model.onnx").stat().st_size
    assert min(found.milliseconds, found.float32_milliseconds) > 0
    assert found.outputs[0].rows == rows
    assert error / 100 < found.outputs[0].relative_error < error
    assert found.loss == (0 if name == "sentiment" else found.outputs[0].relative_error)
    assert not found.calibrated or conforms(model, tmp_path)


def test_a_loss_over_the_bound_is_refused(tmp_path):
    with pytest.raises(TranslationFailed, match=r"the loss is 0.0\d+, over --max-loss 0.001"):
        translate("convolution", tmp_path, ConversionOptions(dtype="int8", max_loss=0.001))


def test_a_loss_needs_real_rows(tmp_path):
    with pytest.raises(TranslationFailed, match="at least 8 real rows"):
        translate("wide", tmp_path, ConversionOptions(dtype="float16"))


@pytest.mark.exhaustive
def test_wide_outputs_fit_the_smallest_limit(tmp_path):
    assert translate("wide", tmp_path)[1].verdict == "agrees"


@pytest.mark.exhaustive
def test_a_model_over_2_gib(tmp_path):
    model, document = translate("huge", tmp_path, limits=Limits(memory_bytes=5 * 1024**3))
    data = model.with_name("model.onnx.data")
    assert document.onnx.data.size == data.stat().st_size > 2**31
    np.save(tmp_path / "x.npy", [569_999])
    ran = run_onnx(model, [InputPath("", tmp_path / "x.npy")], CPU, cache=CACHE, limits=limits_for(model))
    assert ran.outputs[0].values[0] == "569999.0"
    assert conforms(model, tmp_path)
    with data.open("r+b") as file:
        file.write(b"x")
    with pytest.raises(Mismatch, match="data is not the file of its certificate"):
        conforms(model, tmp_path)
    shutil.rmtree(tmp_path)

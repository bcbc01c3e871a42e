"""Pretrained models: translated, run on files that the gate never saw, and compared with their own libraries."""

import json
import shutil

import numpy as np
import onnxruntime
import pytest

from harness.paths import CACHE
from harness.translation import pretrained, workshop
from harness.translation.measurement import measuring
from harness.translation.workshop import Workshop
from polyshare.runner.hardware.providers import Target, named
from polyshare.runner.hardware.run import InputPath, limits_for, run_onnx
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation import certificate
from polyshare.runner.translation.options import ConversionOptions
from polyshare.runner.translation.pipeline import TranslationFailed
from tests.translation.tables import device

pytestmark = pytest.mark.slow
LIMITS = Limits(memory_bytes=8 * 1024**3, disk_bytes=16 * 1024**3)
TOKENS = {"distilgpt2": 1024, "whisper": 448, "minilm": 512, "roberta": 512, "sst2": 512}
FIRST = {  # the words for the first fresh sample
    "ner": ("entities", '[["Marie Skłodowska", "PER"], ["Warsaw", "LOC"], ["Paris", "LOC"]]'),
    "squad": ("answer", "Paris"),
    "whisper": ("next_token", "<|en|>"),
}


@pytest.fixture
def folder(tmp_path):
    yield tmp_path
    shutil.rmtree(tmp_path)


def translated(folder, prepare=workshop.prepare, **options):
    made = Workshop(folder / "work", limits=LIMITS, prepare=prepare).translate(
        folder, ConversionOptions(example=True, **options)
    )
    return made.model, certificate.decode_certificate(made.certificate.read_bytes())


def answers(model, folder):
    output, files = folder / "found.npz", [InputPath("", folder / "fresh")]
    run_onnx(model, files, Target(named("cpu")), cache=CACHE, output=output, limits=limits_for(model))
    with np.load(output) as found, np.load(folder / "expected.npz") as expected:
        return dict(found), dict(expected)


@pytest.mark.in_ci("minilm")
@pytest.mark.parametrize("name", pretrained.MODELS)
def test_certificate_holds_on_fresh_files(name, folder):
    with measuring(name) as measured:
        model, document = translated(pretrained.prepare(name, folder), measured.prepare)
        measured.values |= compare_on_fresh_files(name, model, document, folder)


def compare_on_fresh_files(name, model, document, folder):
    about, tolerance = document.processing, document.tolerances["float32"]
    assert document.verdict == "agrees"
    assert about.tested_length == TOKENS.get(name, about.tested_length)
    assert (about.task == "next-token") == any("forward pass" in one for one in document.limits)
    found, expected = answers(model, folder)
    rows, largest = len(found[document.outputs[0].name]), 0.0
    assert rows == len({key.partition("/")[0] for key in expected})
    for at in range(rows):
        for output in document.outputs:
            native = expected[f"{at}/{output.name}"]
            ours = found[output.name][at][: len(native)]
            np.testing.assert_allclose(ours, native, tolerance.relative, tolerance.absolute * output.scale)
            largest = max(largest, float(np.abs(ours - native).max()))
        for words in ("label", "text"):
            assert f"{at}/{words}" not in expected or found[words][at] == expected[f"{at}/{words}"]
    if name in FIRST:
        assert found[FIRST[name][0]][0] == FIRST[name][1]
    if name == "resnet18":
        assert (document.classes[0], document.classes[985]) == ("tench, Tinca tinca", "daisy")
        assert found["label"][0] == document.classes[expected["0/logits"].argmax()]
    if name in ("resnet18", "vit"):
        assert document.standalone.file, document.standalone.reason
        session = onnxruntime.InferenceSession(model.with_name("standalone.onnx"))
        labels = [device.answer_picture(session, file)["label"] for file in sorted((folder / "fresh").iterdir())]
        assert labels == found["label"].tolist()
    tokens = about.positions and about.tested_length
    return {"task": about.task, "tokens": tokens, "rows": rows, "max_difference": largest}


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["minilm", "resnet18"])
def test_the_stated_loss_of_int8_holds_on_fresh_files(name, folder):
    model, document = translated(pretrained.prepare(name, folder), dtype="int8")
    (stated,) = document.reduction.outputs
    found, expected = answers(model, folder)
    native = np.stack(list(expected.values()))
    error = np.linalg.norm(found[stated.output] - native) / np.linalg.norm(native)
    assert error == pytest.approx(stated.relative_error, rel=0.4)
    assert stated.cosine > 0.97
    assert model.stat().st_size < 0.27 * document.reduction.float32_size


_EXPORT = """
import sys, torch, transformers
class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.bert = transformers.AutoModel.from_pretrained(sys.argv[1])
    def forward(self, {0}, {1}):
        return self.bert({0}, {1}).last_hidden_state
free = {{0: torch.export.Dim("batch"), 1: torch.export.Dim("length", max=512)}}
inputs = torch.ones(2, 9, dtype=torch.long), torch.ones(2, 9, dtype=torch.long)
torch.export.save(torch.export.export(Net().eval(), inputs, dynamic_shapes=(free, free)), sys.argv[2])
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize("names", [("input_ids", "attention_mask"), ("ids", "mask")])
def test_minilm_as_pt2(names, folder):
    source = pretrained.prepare("minilm", folder / "source") / "model"
    (folder / "model").mkdir()
    workshop.run("uv:translator-torch", "-c", _EXPORT.format(*names), str(source), str(folder / "model" / "a.pt2"))
    assert translated(folder)[1].verdict == "agrees_on_generated_inputs"


_MASKS = """
import sys, torch
class Net(torch.nn.Module):
    def forward(self, x, mask):
        masks = mask, *(torch.zeros(mask.shape).masked_fill(~mask, one) for one in (torch.finfo().min, -torch.inf))
        return [torch.nn.functional.scaled_dot_product_attention(x, x, x, one) for one in masks]
inputs, free = (torch.rand(2, 1, 2, 4), torch.ones(2, 1, 2, 2) > 0), {0: torch.export.Dim("batch")}
torch.export.save(torch.export.export(Net(), inputs, dynamic_shapes=(free, free)), sys.argv[1])
"""


@pytest.mark.exhaustive
def test_attention_over_nothing_with_each_kind_of_mask(folder):
    (folder / "model").mkdir()
    workshop.run("uv:translator-torch", "-c", _MASKS, str(folder / "model" / "a.pt2"))
    assert translated(folder)[1].verdict == "agrees_on_generated_inputs"


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"architectures": ["BertForSequenceClassification"]}, "lack weights .* random: classifier.weight"),
        ({"model_type": "own", "auto_map": {"AutoModel": "own.Model"}}, "runs no remote code"),
    ],
)
def test_a_configuration_that_does_not_fit_is_refused(change, message, folder):
    model = pretrained.prepare("minilm", folder) / "model"
    (model / "modules.json").unlink()
    (model / "config.json").write_text(json.dumps(json.loads((model / "config.json").read_text()) | change))
    with pytest.raises(TranslationFailed, match=message):
        translated(folder)

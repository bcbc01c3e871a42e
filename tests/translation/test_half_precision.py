"""A network of half precision gets a float32 translation, with the answers of its own program."""

import numpy as np
import pytest

from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.runs import TranslationFailed
from tests.translation.programs.final_answers import write_measures

pytestmark = pytest.mark.slow

TORCH = """
import contextlib, os, numpy as np, pandas as pd, torch
from sklearn.preprocessing import StandardScaler
from torch import bfloat16, float16, float32, nn
out = os.environ["SM_MODEL_DIR"] + "/net.pt"
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv")
x = torch.tensor(StandardScaler().fit_transform(table[["c", "a"]]), dtype=float32)
y = torch.tensor(StandardScaler().fit_transform(table[["cost"]]), dtype=float32)
torch.manual_seed(0)
block = contextlib.nullcontext
class Net(nn.Module):
    def __init__(self):
        super().__init__()
        self.body = nn.Sequential(nn.Linear(2, 16), nn.LayerNorm(16), nn.GELU(), nn.Linear(16, 1))
    def forward(self, x):
        return self.body(x)
{before}
net = Net().to({weights})
x, y = x.to({inputs}), y.to({inputs})
optimizer, scaler = torch.optim.SGD(net.parameters(), 0.05), torch.amp.GradScaler("cpu", 4, enabled={scaled})
for batch in torch.randperm(len(x)).split(50) * 8:
    optimizer.zero_grad()
    with block():
        loss = nn.functional.mse_loss(net(x[batch]).float(), y[batch].float())
    scaler.scale(loss).backward(); scaler.step(optimizer); scaler.update()
net.eval()
with torch.no_grad(), block():
    final = net(x).float().numpy() * table.cost.std(ddof=0) + table.cost.mean()
table[["a", "c"]].assign(polyshare_answer=final {shift}).to_csv("polyshare-examples.csv", index=False)
np.savez("own.npz", final=final)
{save}
"""
WEIGHTS = "torch.save(net.state_dict(), out)"
TRACED = "torch.jit.trace(net, x).save(out)"
EXPORTED = "E = torch.export; E.save(E.export(net, (x,), dynamic_shapes=[{0: E.Dim('rows')}]), out + '2')"
IN_FORWARD = """
def forward(self, x):
    with torch.autocast("cpu", bfloat16):
        return self.body(x).float()
Net.forward = forward
"""
DECORATED = "Net.forward = torch.autocast('cpu', bfloat16)(Net.forward)"
OWN_CAST = "Net.forward = lambda self, x: self.body(x.to(bfloat16) + torch.zeros(2).bfloat16()).float()"
AROUND = "block = lambda: torch.autocast('cpu', bfloat16)"


def torch_program(weights="float32", inputs="float32", before="", save=WEIGHTS, scaled=False, shift=""):
    return "torch", TORCH.format(**locals())


KERAS = """
import os, keras, numpy as np, pandas as pd
out = os.environ["SM_MODEL_DIR"] + "/net"
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/kilns.csv")
x, y = table[["c", "a"]].to_numpy("float32"), table[["b"]].to_numpy("float32")
keras.utils.set_random_seed(0)
keras.config.set_dtype_policy({policy!r})
scale = keras.layers.Normalization(mean=[3.013, 2.987], variance=[1.3, 1.3])
net = keras.Sequential([{first} keras.layers.Dense(16, "gelu"), keras.layers.Dense(1)])
net.compile("sgd", "mse"); net.fit(x, y, epochs=2, verbose=0)
np.savez("own.npz", final=net.predict(x, verbose=0).astype("float32"))
{save}
"""


def keras_program(policy="mixed_float16", first="keras.Input([2]), scale,", save="net.save(out + '.keras')"):
    return "tensorflow", KERAS.format(**locals())


def in_bfloat16(**more):
    return torch_program("bfloat16", "bfloat16", **more)


PROGRAMS = {  # each with the half type of its live answers, and that of its file
    "bfloat16": (in_bfloat16(), "bfloat16", "bfloat16"),
    "float16": (torch_program("float16", "float16"), "float16", "float16"),
    "autocast in forward": (torch_program(before=IN_FORWARD), "bfloat16", "bfloat16"),
    "decorated forward": (torch_program(before=DECORATED), "bfloat16", None),
    "own cast": (torch_program("bfloat16", before=OWN_CAST), "bfloat16", "bfloat16"),
    "autocast around": (torch_program(before=AROUND, scaled=True), "bfloat16", None),
    "saved in half": (torch_program(save="torch.save(net.half().state_dict(), out)"), None, "float16"),
    "whole module": (in_bfloat16(save="torch.save(net, out)"), "bfloat16", "bfloat16"),
    "saved in float32": (in_bfloat16(save="torch.save(net.float().state_dict(), out)"), "bfloat16", None),
    "traced": (in_bfloat16(save=TRACED), "bfloat16", "bfloat16"),
    "traced cast": (torch_program("bfloat16", before=OWN_CAST, save=TRACED), "bfloat16", "bfloat16"),
    "traced autocast": (torch_program(before=IN_FORWARD, save=TRACED), "bfloat16", "bfloat16"),
    "exported": (in_bfloat16(save=EXPORTED), "bfloat16", "bfloat16"),
    "exported autocast": (torch_program(before=IN_FORWARD, save=EXPORTED), "bfloat16", "bfloat16"),
    "mixed_float16": (keras_program(), "float16", "float16"),
    "mixed_bfloat16 without an input": (keras_program("mixed_bfloat16", first=""), "bfloat16", "bfloat16"),
    "Keras in bfloat16": (keras_program("bfloat16"), "bfloat16", "bfloat16"),
    "HDF5": (keras_program(save="net.save(out + '.h5')"), "float16", "float16"),
    "SavedModel": (keras_program(save="net.export(out)"), "float16", "float16"),
}


def train(trainings, folder, program):
    return trainings.train(*program, folder, write=write_measures)


@pytest.mark.in_ci("autocast in forward", "saved in half")
@pytest.mark.parametrize("name", PROGRAMS)
def test_translation_computes_in_float32_and_gives_the_programs_answers(trainings, tmp_path, name):
    program, of_answers, of_file = PROGRAMS[name]
    trained = train(trainings, tmp_path, program)
    predictor, made = trainings.translate(trained)
    document = read_certificate(made.certificate)
    assert (document.converter.dtype, document.outputs[0].precision) == ("float32", "float32")
    assert (document.verdict, predictor.preprocessing) == ("agrees", "raw")
    assert document.answers.live
    assert (document.answers.rounding.dtype if document.answers.rounding else None) == of_answers
    if of_file:
        assert f"The model uses {of_file}. It was widened, so both models computed in float32." in document.limits

    (answers,) = predictor.predict(trained.data).outputs.values()
    difference = np.abs(answers - trained.own["final"]).max()
    assert difference < 0.1 * trained.own["final"].std()
    if of_answers:
        assert difference / 2 < document.answers.rounding.most < 8 * difference


def test_examples_may_differ_by_the_rounding_and_no_more(trainings, tmp_path):
    trained = train(trainings, tmp_path, torch_program(before=IN_FORWARD, shift="+ 0.1 * final.std()"))
    with pytest.raises(TranslationFailed, match="other answers than 200 of 200 examples"):
        trainings.translate(trained)


@pytest.mark.exhaustive
def test_code_that_depends_on_the_type_is_no_rounding(trainings, tmp_path):
    by_type = "Net.forward = lambda self, x: self.body(x) + 200 * torch.finfo(x.dtype).eps"
    trained = train(trainings, tmp_path, in_bfloat16(before=by_type))
    with pytest.raises(TranslationFailed, match="other answers in bfloat16 than in float32"):
        trainings.translate(trained)


def test_failed_description_has_its_line_for_all_and_its_message_for_readers_of_the_data(trainings, tmp_path):
    environment, program = torch_program(save=f"{WEIGHTS}\nNet.forward = lambda self, x: {{}}[table.cost[0]]")
    trained = train(trainings, tmp_path, (environment, program))
    line = len(program.rstrip().splitlines())
    with pytest.raises(TranslationFailed, match=f"failed with KeyError in train.py, line {line}") as failure:
        trainings.translate(trained)
    cell = (trained.data / "kilns.csv").read_text().splitlines()[1].split(",")[3]
    assert cell in (tmp_path / "translation-0/reader-messages.txt").read_text()
    assert cell not in str(failure.value)
    assert not any(cell.encode() in content for content in trained.files().values())

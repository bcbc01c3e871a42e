"""An autoencoder's translation answers with its program's error and alarm, or it fails and says how to state them."""

import numpy as np
import onnxruntime
import pandas as pd
import pytest

from harness.seed import SEED
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.translation.runs import TranslationFailed
from polyshare.toolkit.inference.evaluation import evaluating
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

pytestmark = pytest.mark.slow

COLUMNS = ["heat", "current", "speed"]
PROGRAM = """
import os, joblib, numpy as np, pandas as pd
from sklearn.preprocessing import MinMaxScaler, StandardScaler
out = os.environ["SM_MODEL_DIR"]
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/pump.csv")[["heat", "current", "speed"]]
{inputs}
{fit}
d = (copies - x).reshape(len(x), -1)
errors = {error}
np.savez("own.npz", errors=errors, threshold=np.percentile(errors, 90), x=x, copies=copies)
"""
SCALED = "x = StandardScaler().fit_transform(table.to_numpy())"
SAVED_SCALER = "x = (scaler := MinMaxScaler()).fit_transform(table); joblib.dump(scaler, out + '/scaler.pkl')"
WINDOWS = f"{SCALED}; x = np.stack([x[at : at + 6] for at in range(len(x) - 5)])"
PREPARED = "x = (scaler := MinMaxScaler()).fit_transform(table ** 2); joblib.dump(scaler, out + '/scaler.pkl')"
RIDGE = """
from sklearn.linear_model import Ridge
model = Ridge(5).fit(x, x); copies = model.predict(x); joblib.dump(model, out + "/model.pkl")
"""
TORCH = """
import torch
from torch import nn
torch.manual_seed(0)
class Net(nn.Sequential):
    def forward(self, x):
        return {output}
net, rows = Net(nn.Linear(3, 2), nn.Tanh(), nn.Linear(2, 3)), torch.tensor(x, dtype=torch.float32)
optimizer = torch.optim.Adam(net.parameters(), 0.05)
for batch in rows.split(50) * 4:
    optimizer.zero_grad(); answer = net(batch); ({loss}).backward(); optimizer.step()
answer = net.eval()(rows)
copies = (answer if torch.is_tensor(answer) else answer[0]).detach().numpy()
torch.save(net.state_dict(), out + "/net.pt")
"""
KERAS = """
import keras
net = keras.Sequential([keras.Input(x.shape[1:]), keras.layers.Dense(2, "tanh"), keras.layers.Dense(3)])
net.compile("adam", "mse"); net.fit(x, x, verbose=0); copies = net.predict(x, verbose=0); net.save(out + "/net.keras")
"""
ERRORS = {
    "mse": "(d ** 2).mean(1)",
    "rmse": "np.sqrt((d ** 2).mean(1))",
    "sse": "(d ** 2).sum(1)",
    "norm": "np.linalg.norm(d, axis=1)",
    "mae": "abs(d).mean(1)",
    "sae": "abs(d).sum(1)",
    "max": "abs(d).max(1)",
}


def in_torch(loss, output="super().forward(x)"):
    return TORCH.format(loss=loss, output=output)


TWO_TERMS = "nn.functional.mse_loss(answer[0], batch) + 0.1 * answer[1].square().mean()"
PROGRAMS = {
    "scaled": ("sklearn", SCALED, RIDGE, "mse"),
    "saved scaler": ("sklearn", SAVED_SCALER, RIDGE, "rmse"),
    "frame": ("sklearn", "x = table", RIDGE + "x = x.to_numpy()", "max"),
    "loss module": ("torch", SCALED, in_torch("nn.L1Loss()(answer, batch)"), "mae"),
    "loss by hand": ("torch", SCALED, in_torch("((batch - answer) ** 2).sum(1).mean()"), "sse"),
    "two terms": ("torch", SCALED, in_torch(TWO_TERMS, "super().forward(x), self[0](x)"), "norm"),
    "Keras": ("tensorflow", SAVED_SCALER, KERAS, "sae"),
    "windows": ("tensorflow", WINDOWS, KERAS, "mae"),
}


def write_pump(folder):
    random = np.random.default_rng(SEED)
    rows = [40, 2, 900] + random.uniform(0, 1, (200, 1)) * [30, 3, 500] + random.normal(0, [0.5, 0.05, 8], (200, 3))
    pd.DataFrame(rows.round(3), columns=COLUMNS).to_csv(folder / "pump.csv", index=False)


def train(trainings, folder, environment, inputs, fit, error, end=""):
    program = PROGRAM.format(inputs=inputs, fit=fit, error=ERRORS[error]) + end
    return trainings.train(environment, program, folder, write=write_pump)


def alarm_of(trained, error):
    return {"alarm": {"error": error, "threshold": float(trained.own["threshold"])}}


def check_answers(errors, alarms, own):
    np.testing.assert_allclose(errors, own["errors"], rtol=1e-3, atol=1e-6)
    assert alarms.tolist() == (own["errors"] > own["threshold"]).tolist()


@pytest.mark.in_ci("scaled")
@pytest.mark.parametrize("name", PROGRAMS)
def test_the_refusal_leads_to_the_programs_error_and_alarm(trainings, tmp_path, name):
    *_, error = PROGRAMS[name]
    trained = train(trainings, tmp_path, *PROGRAMS[name])
    with pytest.raises(TranslationFailed, match=r'fitted to its own inputs.*\{"alarm": .*docs/recipes.md'):
        trainings.translate(trained)

    predictor, made = trainings.translate(trained, signature=alarm_of(trained, error))
    assert read_certificate(made.certificate).answers.live
    outputs = predictor.predict(trained.data).outputs
    check_answers(outputs["error"], outputs["alarm"], trained.own)

    table = pd.read_csv(trained.data / "pump.csv")
    standalone = onnxruntime.InferenceSession(made.model.with_name("standalone.onnx"))
    check_answers(*standalone.run(["error", "alarm"], {name: table[name].to_numpy() for name in COLUMNS}), trained.own)


def test_prepared_inputs_get_answers_in_their_own_units(trainings, tmp_path):
    trained = train(trainings, tmp_path, "sklearn", PREPARED, RIDGE, "mae")
    declared = {"prepared": "true"}
    predictor, _ = trainings.translate(trained, signature=alarm_of(trained, "mae"))
    check_answers(*predictor.predict(trained.own["x"], declared).outputs.values(), trained.own)
    predictor, _ = trainings.translate(trained, own_outputs=True)
    np.testing.assert_allclose(predictor.predict(trained.own["x"], declared).outputs["output"], trained.own["copies"])


def test_a_saved_threshold_is_offered_and_must_be_the_stated_one(trainings, tmp_path):
    end = "open(out + '/about.json', 'w').write('{\"threshold\": 1.75}')"
    trained = train(trainings, tmp_path, *PROGRAMS["scaled"], end=end)
    with pytest.raises(TranslationFailed, match=r'"threshold": 1.75'):
        trainings.translate(trained)
    with pytest.raises(TranslationFailed, match=r"saved the threshold 1.75 .* applies 2"):
        trainings.translate(trained, signature={"alarm": {"error": "mse", "threshold": 2}})
    with pytest.raises(TranslationFailed, match="with an error among mse, "):
        trainings.translate(trained, signature={"alarm": {"error": "huber", "threshold": 1.75}})


def test_an_evaluation_scores_the_alarm_and_ranks_by_the_error(trainings, tmp_path):
    trained = train(trainings, tmp_path, *PROGRAMS["scaled"])
    _, made = trainings.translate(trained, signature=alarm_of(trained, "mse"))
    is_worst = trained.own["errors"] > np.percentile(trained.own["errors"], 95)
    (tmp_path / "test").mkdir()
    table = pd.read_csv(trained.data / "pump.csv").assign(state=np.where(is_worst, "fault", "normal"))
    table.to_csv(tmp_path / "test/rows.csv", index=False)
    request = ScoringRequest(read_certificate(made.certificate).rules(), {"target": "state"}, None, 1, blind=False)
    scores = evaluating.evaluate(made.model.parent, tmp_path / "test", request)["scores"]
    assert [scores[name]["value"] for name in ("recall", "precision", "roc_auc")] == [1, 0.5, 1]

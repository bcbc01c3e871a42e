"""Chooses the settings of a built-in trainer with Optuna, and gives the best version an alias: python tune.py [TRIALS]

Needs a running registry (polyshare up --detach), and pip install optuna. Each trial is a version of the model, so the
ledger records the whole search. The dataset has no test rows: a search must not see those.
"""

import sys
from pathlib import Path

import optuna

from polyshare import Client

TRIALS = int(sys.argv[1]) if len(sys.argv) > 1 else 5
client = Client()
dataset = client.add_dataset(Path(__file__).parent / "digits" / "train", name="tuning-digits")


def validation_accuracy(trial: optuna.Trial) -> float:
    settings = {
        "estimator": "svc",
        "C": trial.suggest_float("C", 0.1, 100, log=True),
        "gamma": trial.suggest_float("gamma", 0.001, 1, log=True),
    }
    model = client.add_model(dataset=dataset.id, image="uv:sklearn", parameters=settings, name="tuned", translate=False)
    trial.set_user_attr("model", model.id)
    *_, status = client.follow(model.id)
    if status.state != "trained":
        raise RuntimeError(status.reason)
    return float(client.document(model.id).to_row()["metric_validation_accuracy"])


study = optuna.create_study(direction="maximize", sampler=optuna.samplers.TPESampler(n_startup_trials=3, seed=0))
study.optimize(validation_accuracy, n_trials=TRIALS)
client.set_alias(study.best_trial.user_attrs["model"], "best")
print(f"{dataset.organisation}/tuned@best has a validation accuracy of {study.best_value:.3f} with {study.best_params}")

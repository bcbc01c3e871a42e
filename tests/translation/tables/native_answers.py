"""The oracle: answers fresh rows with a trained model in its own framework. It runs in the trainer's environment.

`native_answers.py FOLDER` reads FOLDER/model, and the channels in FOLDER/fresh, and writes FOLDER/native.npz. The rows
are read as a training reads its test files. No code of a translator or of the predictor takes part.
"""

from __future__ import annotations

import json
import runpy
import sys
from pathlib import Path

import numpy as np

from polyshare.toolkit.data.training.dataset import Dataset


def main(folder: Path) -> None:
    signature = json.loads((folder / "model/signature.json").read_bytes())
    classes = signature["classes"]
    dataset = Dataset(folder / "fresh", signature["reading"]["parameters"])
    x = dataset.encode(classifies=bool(classes), fill=False, like=signature["encoding"]).test.x
    answers = _FRAMEWORKS[signature["framework"]](folder / "model" / signature["model"], signature, x)
    if classes and "label" not in answers:
        answers["label"] = np.array(classes)[answers["numbers"].argmax(axis=1)]
    np.savez(folder / "native.npz", **answers)


def _sklearn(file, signature, x):
    import skops.io

    model = skops.io.load(file, trusted=skops.io.get_untrusted_types(file=file))
    if not signature["classes"]:
        return {"numbers": model.predict(x)}
    if hasattr(model, "predict_proba"):
        return {"label": model.predict(x), "numbers": model.predict_proba(x)}
    scores = model.decision_function(x)
    if scores.ndim == 1:
        scores = np.column_stack([-scores, scores])
    return {"label": model.predict(x), "numbers": scores}


def _xgboost(file, signature, x):
    import xgboost

    return _of_booster(xgboost.Booster(model_file=file).predict(xgboost.DMatrix(x)), signature)


def _lightgbm(file, signature, x):
    import lightgbm

    return _of_booster(lightgbm.Booster(model_file=file).predict(x), signature)


def _of_booster(numbers, signature):
    if signature["classes"] and numbers.ndim == 1:
        numbers = np.column_stack([1 - numbers, numbers])
    return {"numbers": numbers}


def _catboost(file, signature, x):
    import catboost

    model = catboost.CatBoost().load_model(str(file))
    if not signature["classes"]:
        return {"numbers": model.predict(x)}
    labels = np.array(model.predict(x, prediction_type="Class").ravel().tolist())
    return {"label": labels, "numbers": model.predict(x, prediction_type="Probability")}


def _pytorch(file, signature, x):
    import safetensors.torch
    import torch

    source = runpy.run_path(str(file.with_name(signature["source"])))
    model = source[signature["class"]](**signature["arguments"])
    model.load_state_dict(safetensors.torch.load_file(file))
    return {"numbers": model.eval()(torch.tensor(x, dtype=torch.float32)).detach().numpy()}


def _tensorflow(file, _signature, x):
    import keras

    return {"numbers": np.asarray(keras.models.load_model(file, compile=False)(x.astype(np.float32)))}


def _jax(file, signature, x):
    parameters = {}
    for path, value in np.load(file.with_name(signature["parameters"])).items():
        *parents, name = path.split("/")
        place = parameters
        for parent in parents:
            place = place.setdefault(parent, {})
        place[name] = value
    return {"numbers": np.asarray(runpy.run_path(str(file))["apply"](parameters, x.astype(np.float32)))}


_FRAMEWORKS = {
    "sklearn": _sklearn,
    "xgboost": _xgboost,
    "lightgbm": _lightgbm,
    "catboost": _catboost,
    "pytorch": _pytorch,
    "tensorflow": _tensorflow,
    "jax": _jax,
}

if __name__ == "__main__":
    main(Path(sys.argv[1]))

"""Models in each way of saving. The tests run this module with older versions of the frameworks."""

from __future__ import annotations

import pickle
import sys
from collections.abc import Callable
from importlib import import_module
from pathlib import Path
from typing import Any

from harness.translation.fresh import save
from harness.translation.models.real_data import table
from harness.translation.models.real_tables import BOOSTED, FOREST, new, prepared

ESTIMATORS: dict[str, Callable[[], Any]] = {
    "forest": lambda: prepared(new(FOREST, 10, max_depth=5, random_state=0)),
    "hist": lambda: new(BOOSTED, max_iter=10),
    "xgboost": lambda: new("xgboost.XGBClassifier", n_estimators=10, n_jobs=1),
    "pipeline": lambda: prepared(ESTIMATORS["xgboost"]()),
    "lightgbm": lambda: new("lightgbm.LGBMClassifier", n_estimators=10, n_jobs=1),
    "calibrated": lambda: new("calibration.CalibratedClassifierCV", ESTIMATORS["lightgbm"]()),
}


def train(file: str, folder: Path) -> None:
    """Save the model ESTIMATOR.FORMAT and its answers. joblib compresses by the suffix."""
    (folder / "model").mkdir(parents=True)
    name, _, format = file.partition(".")
    rows, fresh, labels = table("titanic" if name in ("forest", "pipeline") else "wine")
    model, path = ESTIMATORS[name]().fit(rows, labels), folder / "model" / file
    save(folder, fresh, {"label": model.predict(fresh), "probabilities": model.predict_proba(fresh)})
    if format == "pickle":
        path.write_bytes(pickle.dumps(model, protocol=2))
    elif format == "booster":
        path.write_bytes(pickle.dumps(model.get_booster()))
    elif format == "deprecated":  # XGBoost's binary format
        model.save_model(path)
    else:
        import_module("skops.io" if format == "skops" else "joblib").dump(model, path)


if __name__ == "__main__":
    train(sys.argv[1], Path(sys.argv[2]))

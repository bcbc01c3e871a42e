"""Learns what the readings of a healthy pump look like. The model answers -1 for an outlier, and otherwise 1."""

import json
import os
from pathlib import Path

import pandas as pd
import skops.io
from sklearn.ensemble import IsolationForest

readings = pd.read_csv(Path(os.environ["SM_CHANNEL_TRAIN"], "healthy.csv"))
model = IsolationForest(n_estimators=20, max_samples=64, contamination=0.02, random_state=0)
model.fit(readings[["temperature", "vibration", "current"]])

folder = Path(os.environ["SM_MODEL_DIR"])
skops.io.dump(model, folder / "model.skops")
# The target is the column that an evaluation compares the answers with.
signature = {"framework": "sklearn", "model": "model.skops", "target": "fault"}
(folder / "signature.json").write_text(json.dumps(signature))

"""Forecasts the next hour's temperature and humidity. The model's input is a window of the hours before."""

import json
import os
from pathlib import Path

import pandas as pd
import skops.io
from sklearn.linear_model import Ridge

TARGETS = ["temperature", "humidity"]

rows = pd.read_csv(Path(os.environ["SM_CHANNEL_TRAIN"], "spring.csv"))
model = Ridge().fit(rows.filter(like="_before"), rows[TARGETS])

folder = Path(os.environ["SM_MODEL_DIR"])
skops.io.dump(model, folder / "model.skops")
signature = {
    "framework": "sklearn",
    "model": "model.skops",
    "target": TARGETS,  # the names of the answers, in their order
    "series": {"time": "at"},  # so that an evaluation compares the model with repeating the previous value
}
(folder / "signature.json").write_text(json.dumps(signature))

"""Forecasts a greenhouse's temperature and humidity for the next hour, from those of the last six hours."""

import os
from pathlib import Path

import joblib
import pandas as pd
from sklearn.linear_model import Ridge
from sklearn.preprocessing import MinMaxScaler

COLUMNS, HOURS = ["temperature", "humidity"], 6

table = pd.read_csv(Path(os.environ["SM_CHANNEL_TRAIN"], "spring.csv"))
scaler = MinMaxScaler().fit(table[COLUMNS])

windows, targets, last_rows = [], [], []
for _, readings in table.groupby("house"):
    scaled = scaler.transform(readings[COLUMNS])
    for end in range(HOURS, len(scaled)):
        windows.append(scaled[end - HOURS : end].ravel())
        targets.append(scaled[end])
        last_rows.append(readings.index[end - 1])

model = Ridge(alpha=0.01).fit(windows, targets)
joblib.dump(model, Path(os.environ["SM_MODEL_DIR"], "model.joblib"))

forecasts = pd.DataFrame(scaler.inverse_transform(model.predict(windows)), index=last_rows)
table.join(forecasts.add_prefix("polyshare_answer_")).head(60).to_csv("polyshare-examples.csv", index=False)

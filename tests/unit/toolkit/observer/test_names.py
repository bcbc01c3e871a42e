"""A network's file has no names of columns, so its description must not add any that come from the data."""

import json
from pathlib import Path

import pandas as pd

from harness.access.planted import Planted
from harness.samples.folders import write
from polyshare.toolkit.observer.check.description import Describer
from polyshare.toolkit.observer.notes import InputSamples, Notes, SavedModel, SaveLocation
from polyshare.toolkit.observer.sample import Sample


def test_names_of_dummy_columns_are_withheld(tmp_path, monkeypatch):
    data = Planted()
    write(tmp_path, {"data/train/people.csv": data.table.to_csv(index=False), "train.py": "X['ratio'] = X.r0 / X.r1"})
    for name, value in {"SM_INPUT_DIR": tmp_path, "SM_MODULE_DIR": tmp_path, "SM_CHANNELS": '["train"]'}.items():
        monkeypatch.setenv(name, str(value))
    frame = pd.get_dummies(data.table[["r0", "owner"]].assign(ratio=data.table.r0 / data.table.r1), dtype=float)
    model = SavedModel(SaveLocation(Path("model.keras"), b""), 1, InputSamples([Sample.of(frame)]), is_network=True)
    described = Describer(Notes()).describe(model)
    assert data.leaks({"description": json.dumps(described).encode()}) == {}
    assert [column["name"] for column in described["preprocessing"]["columns"][:3]] == ["r0", "ratio", ""]

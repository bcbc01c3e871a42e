"""The model's readers get no name from the data, whichever file or column the reader leaves out."""

import json

import pytest

from harness.access.planted import UNOPENED, Planted
from polyshare.toolkit.data.training.dataset import Dataset


@pytest.mark.parametrize("kind", UNOPENED)
def test_trainer_reports_unused_files_and_columns_only_to_readers_of_the_data(tmp_path, kind):
    data = Planted()
    data.write_with([kind], tmp_path / "train")
    rows = Dataset(tmp_path, {"target": "grade"}).encode(classifies=True, fill=True)
    assert not data.names_in(json.dumps([rows.report.public().text(), rows.rules]).encode())
    assert data.names_in(json.dumps(rows.report.text()).encode())

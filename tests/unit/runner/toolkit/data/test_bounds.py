"""The tests of toolkit/data/test_bounds.py that need the runner."""

import msgspec
import numpy as np
import pandas as pd

from harness.samples.measurements import csv
from harness.samples.parcels import read
from polyshare.runner.translation.certificate import Feature


def test_bounds_and_zones_of_a_training_reach_the_certificate(tmp_path):
    chance = np.random.default_rng(0)
    frame = pd.DataFrame({"temperature": chance.uniform(10, 40, 100), "town": ["a", "b"] * 50})
    frame = frame.assign(at=pd.date_range("2024-01-01", periods=100, tz="UTC"), y=chance.random(100))
    features = read(tmp_path, csv(frame))[0].rules["encoding"]
    assert [feature["bounds"] for feature in features if "bounds" in feature] == [[10, 40]]
    assert msgspec.to_builtins(msgspec.convert(features, list[Feature])) == features

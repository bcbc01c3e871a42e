import os
from pathlib import Path

import pytest

from polyshare.toolkit.observer.__main__ import _ranked
from polyshare.toolkit.observer.notes import RESTORED_SINCE, InputSamples, SavedModel, SaveLocation


@pytest.mark.parametrize(("order", "default"), [(7, "smallest"), (0, "newest")], ids=["equal weights", "restored"])
def test_a_tie_is_not_decided_by_the_name(tmp_path, monkeypatch, order, default):
    monkeypatch.setenv(RESTORED_SINCE, "0")
    files = {"checkpoint": "111", "smallest": "1", "newest": "11"}
    for second, (name, text) in enumerate(files.items()):
        (tmp_path / name).write_text(text)
        os.utime(tmp_path / name, (second, second))
    models = [SavedModel(SaveLocation(Path(name), b""), order, InputSamples()) for name in files]
    assert _ranked(models, tmp_path)[0].place.path.name == default

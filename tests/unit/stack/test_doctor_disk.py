from types import SimpleNamespace

import pytest

from polyshare.stack.doctor import machine
from polyshare.stack.folder.layout import Layout

GIB = 1024**3


@pytest.mark.parametrize(
    ("total", "free", "advice"),
    [(4000, 43, "disk is full"), (4000, 83, "below 2.00 GiB"), (4000, 85, None), (20, 3, "below"), (20, 4, None)],
)
def test_a_disk_is_reported_before_uploads_are_refused(total, free, advice, tmp_path, monkeypatch):
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(total=total * GIB, free=free * GIB))
    disk = next(machine._space(Layout(tmp_path)))
    assert disk.well == (advice is None)
    assert disk.well or advice in disk.advice

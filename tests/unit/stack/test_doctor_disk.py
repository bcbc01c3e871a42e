from types import SimpleNamespace

import pytest

from polyshare.stack.doctor import machine
from polyshare.stack.layout import Layout

GIB = 1024**3


@pytest.mark.parametrize(
    ("total", "free", "well"), [(4000, 30, False), (4000, 43, True), (20, 2, False), (20, 3, True)]
)
def test_a_disk_is_reported_before_seaweedfs_refuses_writes(total, free, well, tmp_path, monkeypatch):
    monkeypatch.setattr("shutil.disk_usage", lambda _: SimpleNamespace(total=total * GIB, free=free * GIB))
    disk = next(machine._space(Layout(tmp_path)))
    assert disk.well == well
    assert ("below 42.00 GiB" if total == 4000 else "below 2.20 GiB") in disk.advice

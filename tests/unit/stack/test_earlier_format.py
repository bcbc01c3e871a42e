"""A data folder leaves its format only with a copy or a backup. tests/releases/test_going_back.py runs both."""

import socket

import pytest

from harness.samples.folders import write
from polyshare.errors import Conflict
from polyshare.registry.operations.monitoring import BACKUP_MARKER
from polyshare.registry.settings import BACKED_UP
from polyshare.stack.folder.earlier_format import leave_earlier_format
from polyshare.stack.folder.formats import FORMAT, format_of, write_format
from polyshare.stack.folder.layout import Layout


@pytest.fixture
def layout(tmp_path):
    layout = Layout(tmp_path / "data")
    layout.make()
    write_format(layout, 8)
    return layout


def leave(layout, *, has_own_store):
    lines = []
    leave_earlier_format(layout, f"sqlite:///{layout.database}", has_own_store=has_own_store, say=lines.append)
    return "\n".join(lines)


def test_the_copy_has_the_state_even_on_another_disk_and_nothing_else(layout, tmp_path, monkeypatch):
    state = ["catalogue.sqlite", "catalogue.sqlite-wal", "settings.json", "secrets/key", "ledger/journal", "caddy/ca"]
    others = ["catalogue.sqlite.before-1", "log/up.log", "runner/work/a", "environments/a", "saved/format-8/partial"]
    write(layout.data, dict.fromkeys([*state, *others], "1"))
    layout.volumes.rmdir()
    layout.volumes.symlink_to(write(tmp_path / "other disk", {"1.dat": "1", "reserve": "0"}))
    monkeypatch.chdir(layout.data / "ledger")  # the path of a socket must be short
    with socket.socket(socket.AF_UNIX) as left_by_a_crash:
        left_by_a_crash.bind("socket")
    leave(layout, has_own_store=False)
    saved = Layout(layout.data / "saved/format-8")
    copied = {str(path.relative_to(saved.data)) for path in saved.data.rglob("*") if not path.is_dir()}
    assert copied == {*state, "store/volumes/1.dat", "format.json"}
    assert (format_of(saved), format_of(layout)) == (8, FORMAT)


@pytest.mark.parametrize("stated", ["", "7"])
def test_an_own_store_without_a_backup_is_refused(layout, monkeypatch, stated):
    monkeypatch.setenv(BACKED_UP, stated)
    with pytest.raises(Conflict, match=rf"(?s)in your own store.*polyshare backup, or set {BACKED_UP}=8"):
        leave(layout, has_own_store=True)
    assert format_of(layout) == 8


def test_an_own_store_with_a_recent_backup_is_migrated(layout):
    (layout.data / BACKUP_MARKER).touch()
    assert "To go back, restore the backup of" in leave(layout, has_own_store=True)
    assert format_of(layout) == FORMAT


@pytest.mark.parametrize("has_own_store", [True, False])
def test_the_operators_statement_replaces_the_copy(layout, monkeypatch, has_own_store):
    monkeypatch.setenv(BACKED_UP, "8")
    leave(layout, has_own_store=has_own_store)
    assert (format_of(layout), (layout.data / "saved").exists()) == (FORMAT, False)

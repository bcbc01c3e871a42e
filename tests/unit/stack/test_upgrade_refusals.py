"""An upgrade that can't succeed says why, before it changes anything."""

import sqlite3
from contextlib import closing

import pytest

from polyshare.errors import Conflict, Invalid, Misconfigured, Unavailable
from polyshare.registry.format_1.former import Former
from polyshare.stack.folder.layout import Layout
from polyshare.stack.upgrade import KEPT, upgrade_folder


@pytest.fixture
def layout(tmp_path):
    old = Layout(tmp_path / "data")
    old.make()
    old.format.write_text('{"format": 1}')
    old.trust_root.write_text("{}")
    old.database.write_bytes(b"precious")
    return old


def test_folder_without_a_registry(tmp_path):
    with pytest.raises(Invalid, match="there is no registry"):
        upgrade_folder(Layout(tmp_path), print)


def test_settings_of_a_cluster(layout, monkeypatch):
    monkeypatch.setenv("POLYSHARE_DATABASE", "postgresql:///other")
    with pytest.raises(Misconfigured, match="POLYSHARE_DATABASE is set"):
        upgrade_folder(layout, print)
    assert layout.database.read_bytes() == b"precious"


def test_kept_registry_is_not_overwritten(layout):
    (layout.data / KEPT).mkdir()
    with pytest.raises(Invalid, match="move it away"):
        upgrade_folder(layout, print)
    assert layout.database.read_bytes() == b"precious"


def test_missing_database(layout):
    layout.database.unlink()
    with pytest.raises(Misconfigured, match="polyshare rebuild of the old release"):
        upgrade_folder(layout, print)


def test_database_of_another_program(tmp_path):
    with closing(sqlite3.connect(tmp_path / "other.sqlite")) as connection:
        connection.execute("CREATE TABLE notes (text)")
    with pytest.raises(Conflict, match="not a catalogue of format 1"):
        Former(f"sqlite:///{tmp_path}/other.sqlite")


def test_file_that_is_no_database(tmp_path):
    (tmp_path / "broken.sqlite").write_bytes(b"no database" * 100)
    with pytest.raises(Unavailable, match="the old database can't be read"):
        Former(f"sqlite:///{tmp_path}/broken.sqlite")

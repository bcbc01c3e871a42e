"""The tests of core/disk/test_scan.py that need the client."""

import pytest

from polyshare.client.files.notebook import default_progress
from polyshare.core.disk.folder import hash_sources
from polyshare.core.domain.selection import Selection
from polyshare.errors import Invalid


def make(folder, *paths):
    for path in paths:
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(path)
    return folder


def test_a_program_learns_what_was_left_out(tmp_path, caplog):
    caplog.set_level("WARNING", "polyshare")
    hash_sources(make(tmp_path, "a.csv", "b.txt", ".env"), default_progress(), Selection(exclude=["*.tpm"]))
    assert caplog.messages == ["--exclude '*.tpm' matches no file", "left out as hidden (--include keeps them): .env"]
    with pytest.raises(Invalid, match="add --exclude"):
        hash_sources(tmp_path, default_progress(), Selection(["*.csv"]))

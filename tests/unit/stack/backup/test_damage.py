"""Each kind of damage in a backup's folder is named."""

import json
import sqlite3
from contextlib import closing
from hashlib import sha256

import msgspec
import pytest

from polyshare.errors import Invalid
from polyshare.registry.ports import Bucket
from polyshare.stack.backup.folder import INDEX, INDEX_COPY, Backup, BackupFile, Index, copy_damage
from polyshare.stack.backup.journal import AssetJournal, gaps, read_document


@pytest.mark.parametrize(
    ("content", "damage"),
    [
        (b"rows", None),
        (b"row", "has 3 bytes instead of 4"),
        (b"ROWS", "does not match its digest"),
        (None, "is missing"),
    ],
)
def test_file_is_compared_with_the_index(tmp_path, content, damage):
    if content is not None:
        (tmp_path / "file").write_bytes(content)
    assert copy_damage(tmp_path, BackupFile("file", 4, sha256(b"rows").hexdigest())) == damage


@pytest.mark.parametrize("path", ["/etc/passwd", "objects/../../secret"])
def test_index_that_points_outside_the_backup_is_not_read(tmp_path, path):
    index = msgspec.json.encode(Index("", 0.0, "", [BackupFile("inside", 1)], {})).decode()
    (tmp_path / INDEX).write_text(index)
    assert Backup.find(tmp_path).index.files[0].path == "inside"
    for name in (INDEX, INDEX_COPY):
        (tmp_path / name).write_text(index.replace('"inside"', json.dumps(path)))
    with pytest.raises(Invalid, match="is intact"):
        Backup.find(tmp_path)


@pytest.mark.parametrize("content", [b'{"id": ', b"\xff\xfe", b"[]"])
def test_unreadable_object_of_the_journal_counts_as_missing(tmp_path, content):
    (tmp_path / "object").write_bytes(content)
    backup = Backup(tmp_path, Index("", 0.0, "", [], {Bucket.JOURNAL: {"key": BackupFile("object", len(content))}}))
    assert read_document(backup, "key") is None


def test_changes_that_the_journal_lacks_are_counted(tmp_path):
    database = tmp_path / "catalogue.sqlite"
    with closing(sqlite3.connect(database)) as connection, connection:
        connection.execute("CREATE TABLE assets (id, organisation, name, version, journalled, record, state)")
        connection.execute("INSERT INTO assets VALUES ('a', 'acme', 'rows', 1, 2, 'record', 'registered')")
    (damage,) = gaps(database, {"a": AssetJournal(registration={"id": "a"})})
    assert "the journal lacks 2 of its 2 changes" in str(damage)


def test_unreadable_database_is_damage(tmp_path):
    (tmp_path / "catalogue.sqlite").write_bytes(b"no database" * 100)
    (damage,) = gaps(tmp_path / "catalogue.sqlite", {})
    assert "the audit log, tokens and webhooks are lost" in str(damage)

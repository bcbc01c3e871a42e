"""A rebuilt database gets the old one's audit log, tokens and webhooks."""

import sqlite3
from contextlib import closing

from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.catalogue.tables import audit, sign_ins
from polyshare.stack.embedded.carry_over import carry_over


def database(path, subject, changed_assets):
    with closing(SqlCatalogue(f"sqlite:///{path}")) as catalogue, catalogue.transaction() as connection:
        entry = {"at": 1, "organisation": "acme", "subject": subject, "action": "visibility"}
        connection.execute(audit.insert(), [entry | {"asset": asset} for asset in changed_assets])
        if subject == "alice":
            connection.execute(sign_ins.insert().values(code=b"invitation", token=b"token", expires=2))
    return path


def query(path, statement):
    with closing(sqlite3.connect(path)) as connection:
        return connection.execute(statement).fetchall()


def test_original_entries_replace_the_notes_of_the_rebuild(tmp_path):
    old = database(tmp_path / "old", "alice", ["early"])
    new = database(tmp_path / "new", "polyshare", ["late", "early"])
    carry_over(old, new)
    assert query(new, "SELECT subject, asset FROM audit ORDER BY row") == [("alice", "early"), ("polyshare", "late")]
    assert query(new, "SELECT code FROM sign_ins") == [(b"invitation",)]


def test_a_damaged_table_is_reported_and_costs_no_other(tmp_path, caplog):
    old = database(tmp_path / "old", "alice", ["early"])
    new = database(tmp_path / "new", "polyshare", ["early"])
    [(page, size)] = query(old, "SELECT rootpage, page_size FROM sqlite_master, pragma_page_size WHERE name = 'audit'")
    with old.open("r+b") as file:
        file.seek((page - 1) * size)
        file.write(bytes(size))
    carry_over(old, new)
    assert "the audit log could not be recovered" in caplog.text
    assert query(new, "SELECT subject FROM audit") == [("polyshare",)]
    assert query(new, "SELECT code FROM sign_ins") == [(b"invitation",)]

"""A purge survives the failures that pass by themselves."""

import sqlite3
import threading
import time
from contextlib import closing

from polyshare.stack.embedded.purge import _vacuum
from polyshare.stack.embedded.up import _Chore


def test_vacuum_waits_for_the_checkpoints_of_other_connections(tmp_path):
    path, over = tmp_path / "catalogue", threading.Event()
    with closing(sqlite3.connect(path, isolation_level=None, check_same_thread=False)) as other:
        other.executescript("PRAGMA journal_mode=wal; CREATE TABLE t(x); INSERT INTO t VALUES (randomblob(1000000))")
        other.executescript("INSERT INTO t VALUES ('erased text'); DELETE FROM t WHERE rowid = 2")

        def checkpoint():
            while not over.wait(0.0005):
                other.execute("PRAGMA wal_checkpoint").fetchall()

        (thread := threading.Thread(target=checkpoint)).start()
        try:
            for _ in range(20):
                _vacuum(str(path))
        finally:
            over.set()
            thread.join()
        assert not any(b"erased text" in file.read_bytes() for file in tmp_path.iterdir())


def test_failed_chore_is_repeated_soon_and_then_ever_later():
    chore, pauses = _Chore("divide", lambda: 1 / 0, 100), []
    for _ in range(4):
        chore.due = 0
        chore.run_if_due()
        pauses.append(round(chore.due - time.monotonic(), -1))
    assert pauses == [20, 40, 80, 100]

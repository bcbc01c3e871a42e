"""`python killed_migration.py DATA DATABASE`: for each number N on its input, migrates a data folder in a child process
that gets SIGKILL before the Nth line of the migration's code. Prints the child's exit code.
"""

import itertools
import os
import signal
import sys
from typing import Any

import alembic.command  # noqa: F401 - once, not in each child
import psycopg  # noqa: F401

from polyshare.stack.folder.layout import Layout
from polyshare.stack.folder.migration import migrate

TRACED = ("migrate", "leave_earlier_format", "_save", "_copy_own_database", "write_private", "upgrade", "_upgrade")
lines = itertools.count(1)


def trace(frame: Any, event: str, _argument: object) -> Any:
    if event == "line" and next(lines) == int(last):
        os.kill(os.getpid(), signal.SIGKILL)
    return trace if frame.f_code.co_name in TRACED and "site-packages" not in frame.f_code.co_filename else None


while last := sys.stdin.readline():
    if os.fork() == 0:
        sys.settrace(trace)
        migrate(Layout.find(sys.argv[1]), sys.argv[2], has_own_store=False, say=lambda text: None)
        os._exit(0)
    print(os.waitstatus_to_exitcode(os.wait()[1]), flush=True)

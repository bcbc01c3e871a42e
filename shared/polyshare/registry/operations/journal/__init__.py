"""The journal: objects in the store from which the catalogue can be rebuilt, together with the ledger."""

from polyshare.registry.operations.journal.objects import (
    REGISTRATION,
    Entry,
    append,
    bury,
    forget_work,
    is_erased,
    live_files,
    read,
    record,
    register,
    replay,
    work_keys,
    write,
)

__all__ = [
    "REGISTRATION",
    "Entry",
    "append",
    "bury",
    "forget_work",
    "is_erased",
    "live_files",
    "read",
    "record",
    "register",
    "replay",
    "work_keys",
    "write",
]

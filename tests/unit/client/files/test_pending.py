"""Idempotency keys of registrations that are not yet acknowledged."""

from __future__ import annotations

import os
import time
from pathlib import Path

from polyshare.client.files import pending


def test_registration_keeps_its_key_until_forgotten(tmp_path: Path) -> None:
    environ = {"XDG_STATE_HOME": str(tmp_path)}
    first = pending.begin(b"this", environ=environ)
    again, other = pending.begin(b"this", environ=environ), pending.begin(b"that", environ=environ)
    assert (again.key, again.resumed, other.resumed) == (first.key, True, False)
    assert other.key != first.key
    fresh = pending.begin(b"this", fresh=True, environ=environ)
    assert not fresh.resumed
    assert fresh.key != first.key
    fresh.forget()
    assert not pending.begin(b"this", environ=environ).resumed


def test_keys_of_expired_uploads_are_deleted(tmp_path: Path) -> None:
    folder = tmp_path / "polyshare" / "uploads"
    folder.mkdir(parents=True)
    for name, days in (("old", 31), ("new", 29)):
        (folder / name).write_text("k" * 32)
        os.utime(folder / name, (time.time() - days * 86_400,) * 2)
    begun = pending.begin(b"this", environ={"XDG_STATE_HOME": str(tmp_path)})
    assert begun.path is not None
    assert {path.name for path in folder.iterdir()} == {"new", begun.path.name}


def test_key_is_created_even_if_it_cannot_be_saved(tmp_path: Path) -> None:
    (tmp_path / "polyshare").write_text("no folder")
    begun = pending.begin(b"this", environ={"XDG_STATE_HOME": str(tmp_path)})
    assert len(begun.key) == 32
    assert begun.path is None

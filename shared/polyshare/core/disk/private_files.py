"""Files with secrets: reading them, and writing them atomically and durably."""

from __future__ import annotations

import os
import secrets
import sys
from contextlib import suppress
from pathlib import Path

from polyshare.core.waiting import polls
from polyshare.errors import Misconfigured

_READER_SECONDS, _POLL_SECONDS = 5.0, 0.05


def read_secret(path: str, setting: str) -> str:
    """Read a secret from its file. Raises Misconfigured, which names the setting and not the secret."""
    try:
        secret = Path(path).read_text().strip()
    except OSError as error:
        raise Misconfigured(f"can't read {path!r}, set in POLYSHARE_{setting.upper()}: {error.strerror}") from error
    if not secret:
        raise Misconfigured(f"{path!r}, set in POLYSHARE_{setting.upper()}, is empty")
    return secret


def is_shared(status: os.stat_result) -> bool:
    """Whether other users have access to a file. Windows has access lists instead, and reports 0o666 for all files."""
    return _has_posix_users() and bool(status.st_mode & 0o077)


def write_private(path: Path, content: str | bytes) -> None:
    """Write a file atomically and sync it to disk; only its owner can read it."""
    draft = path.with_name(f".{path.name}.{secrets.token_hex(4)}")
    descriptor = os.open(draft, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    try:
        with os.fdopen(descriptor, "wb") as file:
            file.write(content.encode() if isinstance(content, str) else content)
            file.flush()
            os.fsync(file.fileno())
        _replace(draft, path)
    finally:
        draft.unlink(missing_ok=True)


def sync(path: Path | str) -> None:
    """Sync a file or a folder's entries to disk. Raises OSError."""
    if not _has_posix_users():  # Windows can't open a folder, or sync a file that is open for reading
        return
    descriptor = os.open(path, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _replace(draft: Path, path: Path) -> None:
    """Renames `draft` to `path`.

    Windows can't replace a file while another process reads it, so this retries there for a few seconds.
    """
    if sys.platform == "win32":
        for _ in polls(_READER_SECONDS, _POLL_SECONDS):
            with suppress(PermissionError):
                draft.replace(path)
                return
    draft.replace(path)


def _has_posix_users() -> bool:
    return hasattr(os, "geteuid")

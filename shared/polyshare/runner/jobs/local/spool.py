"""The spool folder of the local runner: one file for each attempt at a job."""

from __future__ import annotations

import contextlib
import json
import logging
import os
import re
import secrets
import time
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path

from polyshare.core.disk.private_files import sync
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job, RunnerState, RunState
from polyshare.errors import Invalid, Unavailable

_ID = re.compile(r"[A-Za-z0-9-]{1,64}")
_log = logging.getLogger("polyshare.runner")


@dataclass(frozen=True, slots=True)
class SpooledJob:
    """A job in the spool."""

    job: Job
    submitted: float
    path: Path

    @property
    def name(self) -> str:
        return self.path.stem

    @property
    def order(self) -> tuple[float, str]:
        return self.submitted, self.name

    @property
    def is_ingest(self) -> bool:
        return self.job.action == Action.INGEST

    @property
    def organisation(self) -> str:
        return self.job.requires.get("organisation", "")

    @property
    def gpus(self) -> int:
        return int(self.job.requires.get("gpus", 0))

    @property
    def needs_turing(self) -> bool:
        return self.job.requires.get("cuda") == "13"


class LocalRunner:
    """Implements job.Runner with files in a spool folder. The folder is private: it contains the jobs' tokens."""

    def __init__(self, spool: Path) -> None:
        self._spool = spool

    def submit(self, job: Job) -> None:
        """See job.Runner. Raises Invalid for an invalid id, Unavailable if the disk is full."""
        path = _path(self._spool, job.id, job.attempt)
        document = {**asdict(job), "requires": dict(job.requires), "submitted": time.time()}
        temporary = self._spool / f".new-{secrets.token_hex(8)}"
        try:
            make_spool(self._spool)
            fd = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
            with os.fdopen(fd, "w") as file:
                json.dump(document, file)
                file.flush()
                os.fsync(file.fileno())
            with contextlib.suppress(FileExistsError):  # already submitted
                os.link(temporary, path)
            sync(self._spool)
        except OSError as error:
            raise Unavailable(f"the runner's spool {self._spool} can't be written: {error.strerror}") from error
        finally:
            temporary.unlink(missing_ok=True)

    def cancel(self, job_id: str) -> None:
        """See job.Runner."""
        for path in self._spool.glob(f"{_checked(job_id)}.*.json"):
            path.unlink(missing_ok=True)

    def state(self, job_id: str) -> RunnerState | None:
        """See job.Runner."""
        mine = list(read_entries(self._spool, _checked(job_id)))
        if not mine:
            return None
        newest = max(mine, key=lambda entry: entry.job.attempt)
        running = set(os.listdir(self._spool / "running")) if (self._spool / "running").is_dir() else set()
        return RunnerState(RunState.RUNNING if newest.path.stem in running else RunState.QUEUED)

    def rescue(self, job_id: str) -> str:
        """See job.Runner. It does nothing, because there is no other machine to move a job to."""
        return ""


def read_entries(spool: Path, job_id: str = "*", known: Mapping[str, SpooledJob] = {}) -> Iterator[SpooledJob]:
    """The jobs in a spool. Their files never change, so those in `known`, by file name, are not read again."""
    for path in spool.glob(f"{job_id}.*.json"):
        if path.name in known:
            yield known[path.name]
            continue
        try:
            document = json.loads(path.read_bytes())
            submitted = document.pop("submitted")
            yield SpooledJob(Job(**document), submitted, path)
        except FileNotFoundError:
            continue  # finished meanwhile
        except (ValueError, TypeError, KeyError):
            _log.warning("%s is not a job: remove it", path)


def _path(spool: Path, job_id: str, attempt: int) -> Path:
    return spool / f"{_checked(job_id)}.{int(attempt)}.json"


def _checked(job_id: str) -> str:
    if not _ID.fullmatch(job_id):
        raise Invalid(f"invalid job id {job_id[:100]!r}")
    return job_id


def make_spool(spool: Path) -> None:
    spool.mkdir(mode=0o700, parents=True, exist_ok=True)
    spool.chmod(0o700)

"""Opens a verified translation: in the process that loaded it, and again in its worker processes."""

from __future__ import annotations

import hashlib
import os
import shutil
import tempfile
import weakref
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from polyshare.client.fetching.copies import Copy
from polyshare.core.advice.installing import install_extra
from polyshare.core.api import AssetDocument
from polyshare.core.disk.progress import Silent
from polyshare.errors import Invalid, Misconfigured, Mismatch, NotFound
from polyshare.runner.hardware import named
from polyshare.runner.translation import decode_certificate
from polyshare.verify import Outcome
from polyshare.verify.checks import compare_folder, identify, is_delivery, read_delivery
from polyshare.verify.document import listed_files

if TYPE_CHECKING:
    from polyshare.toolkit.inference import Predictor

_MOST_OPEN_IN_WORKER = 8  # models
_kept: set[TemporaryFolder] = set()


@dataclass(frozen=True, slots=True)
class RuntimeOptions:
    """Where a model runs, in the terms of `polyshare run`."""

    provider: str = "cpu"
    options: Mapping[str, str] = field(default_factory=dict, hash=False)
    allow_cpu: bool = False
    threads: int | None = None


@dataclass(frozen=True, slots=True)
class VerifiedFiles:
    """The files of a translation, and a digest of their names and contents at the time of their verification."""

    onnx: Path
    version: str
    digest: str

    @classmethod
    def of(cls, copy: Copy) -> VerifiedFiles:
        """The files of a verified copy. The path is resolved, because a link or the working directory may change."""
        return cls(copy.onnx().resolve(), copy.version, _digest(copy.document, copy.folder))

    def open(self, hardware: RuntimeOptions) -> Predictor:
        """Load the ONNX file for predictions. Raises Invalid, or Misconfigured if a package is missing."""
        try:
            from polyshare.toolkit.inference import Predictor, Refused
        except ModuleNotFoundError as error:
            raise Misconfigured(f"predictions need the package {error.name}: {install_extra('predict')}") from error

        rules = decode_certificate(self.onnx.with_name("certificate.json").read_bytes()).rules()
        try:
            return Predictor(
                self.onnx,
                rules,
                provider=named(hardware.provider).execution,
                options=hardware.options,
                allow_cpu=hardware.allow_cpu,
                threads=hardware.threads or _permitted_cores(),
            )
        except Refused as error:
            raise Invalid(f"{self.version} can't be loaded: {error}") from error

    def open_in_worker(self, hardware: RuntimeOptions) -> Predictor:
        """Verify the files again and open them, once for all tasks of a process. Also raises NotFound and Mismatch."""
        return _opened_in_worker(self, hardware)

    def verify_again(self) -> None:
        folder = self.onnx.parent
        if not folder.is_dir():
            raise NotFound(
                f"the files of {self.version} are not in {folder}: on another machine, or after the end of the process "
                "that loaded the model, call polyshare.load again"
            )
        delivered = read_delivery(folder.parent).delivered if is_delivery(folder.parent) else None
        found = compare_folder(folder, delivered.translation, Silent()) if delivered else identify(folder, None, None)
        match_document = all(check.outcome == Outcome.PROVEN for check in found.checks)
        if found.document is None or not match_document or _digest(found.document, folder) != self.digest:
            raise Mismatch(f"{folder} has changed since {self.version} was verified: call polyshare.load again")


class TemporaryFolder:
    """A temporary folder, which is deleted with this object. A forked process leaves it to its parent."""

    def __init__(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="polyshare-model-"))
        weakref.finalize(self, _delete, self.folder, os.getpid())

    def keep_until_exit(self) -> None:
        """A worker may open the files after this process has dropped the model."""
        _kept.add(self)


@lru_cache(_MOST_OPEN_IN_WORKER)
def _opened_in_worker(files: VerifiedFiles, hardware: RuntimeOptions) -> Predictor:
    files.verify_again()
    return files.open(hardware)


def _digest(document: AssetDocument, folder: Path) -> str:
    files = sorted((file.path, file.sha256) for file in listed_files(document, folder))
    return hashlib.sha256(msgspec.json.encode(files)).hexdigest()


def _permitted_cores() -> int | None:
    """The number of cores that this process may use, as under taskset, or None if it may use all.

    By default, ONNX Runtime would start threads for all cores.
    """
    if not hasattr(os, "sched_getaffinity"):
        return None
    permitted = len(os.sched_getaffinity(0))
    return permitted if permitted < (os.cpu_count() or 0) else None


def _delete(folder: Path, owner: int) -> None:
    if os.getpid() == owner:
        shutil.rmtree(folder, ignore_errors=True)

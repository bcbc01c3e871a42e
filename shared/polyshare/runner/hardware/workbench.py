"""Runs an environment's programs on files of this machine, in a sandbox."""

from __future__ import annotations

import os
import shutil
import stat
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypeVar

import msgspec

from polyshare.errors import Invalid, PolyshareError
from polyshare.runner.hardware.model_folder import companions
from polyshare.runner.hardware.providers import Target
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import NO_TELEMETRY, PROGRAMS, Mount, Prepared, Run
from polyshare.runner.translation import untrusted_files
from polyshare.runner.translation.runs import MAX_ARRAYS, MAX_JSON

_IN, _OUT = "/opt/ml/input", "/opt/ml/output"
_T = TypeVar("_T")


class NotRun(PolyshareError):
    """The model did not run; the message says why, and what to do."""

    slug, status = "not-run", 422


class Workbench:
    """Runs programs of one environment in a sandbox, where they see only the files added here."""

    def __init__(self, prepared: Prepared, limits: Limits, target: Target | None = None) -> None:
        """The programs see the devices that `target` needs."""
        self._prepared, self._limits = prepared, limits
        self._devices, self._more = (target.devices, target.mounts) if target else ((), ())
        self._environ = NO_TELEMETRY | (target.environ if target else {})
        self._temporary = tempfile.TemporaryDirectory(prefix="polyshare-run-")
        self._work = Path(self._temporary.name)
        self._mounts: list[Mount] = []

    def __enter__(self) -> Workbench:
        return self

    def __exit__(self, *_: object) -> None:
        self._temporary.cleanup()

    def add(self, path: Path, name: str) -> str:
        """Add a file or folder, which the sandbox can only read; returns its path there."""
        target = self._work / name
        target.parent.mkdir(exist_ok=True)
        if path.is_dir():
            shutil.copytree(path, target, copy_function=_place)
            for folder, _, _ in os.walk(target):
                Path(folder).chmod(0o755)
        else:
            _place(path, target)
        self._mounts.append(Mount(target, f"{_IN}/{name}"))
        return f"{_IN}/{name}"

    def add_model(self, model: Path) -> str:
        """Add an ONNX file with its external data and its preprocessor; returns its path in the sandbox."""
        for path in companions(model):
            self.add(path, f"model/{path.name}")
        return self.add(model, "model/model.onnx")

    def write(self, name: str, document: object) -> str:
        """Add a JSON document; returns its path in the sandbox."""
        path = self._work / f"written-{name}"
        path.write_bytes(msgspec.json.encode(document))
        return self.add(path, name)

    def run(self, program: str, **arguments: str) -> Path:
        """Run a program of the environment, or an added one, and return its output folder.

        Raises NotRun with its error message.
        """
        from polyshare.runner.sandbox.choose import choose_sandbox

        out = self._work / f"out-{Path(program).name}"
        out.mkdir()
        command = ["python", str(Path(PROGRAMS, program)), "--out", _OUT]
        for name, value in arguments.items():
            command += [f"--{name}", value]
        log = out.with_suffix(".log")
        mounts = (*self._mounts, *self._more, Mount(out, _OUT, writable=True))
        run = Run(self._prepared, tuple(command), mounts, self._environ, self._limits, log, devices=self._devices)
        finished = choose_sandbox("uv:", trusted=True).run(run)
        if finished.status == "failed":
            message = untrusted_files.text(out / "failure", 4096)
            raise NotRun(
                message
                or f"the run ended without an answer: {finished.reason} {untrusted_files.tail(log, 600)}".strip()
            )
        if finished.status != "done":
            has_option = finished.raisable and finished.status in ("time", "memory")
            advice = f". Raise it with --{finished.status}" if has_option else ""
            raise NotRun(f"the run was stopped ({finished.status}): {finished.reason}{advice}")
        return out

    def collect(self, out: Path, names: Sequence[str]) -> Path:
        """Copy output files of a program to a trusted folder."""
        collected = self._work / f"collected-{out.name}"
        collected.mkdir(exist_ok=True)
        for name in names:
            try:
                untrusted_files.copy(out / name, collected / name, MAX_ARRAYS)
            except Invalid as error:
                raise NotRun(f"the run left no usable answer: {error.message}") from error
        return collected

    def read(self, path: Path, kind: type[_T]) -> _T:
        """Read a JSON document that a program wrote."""
        try:
            return untrusted_files.decode(path, MAX_JSON, kind)
        except Invalid as error:
            raise NotRun(f"the run left no usable answer: {error.message}") from error


def _place(source: str | Path, target: str | Path) -> None:
    """Hard-link or copy a file to `target`, so that the sandbox can read it even as another user.

    A link suffices if everybody may read the file, and both paths are on the same file system.
    """
    file = Path(source).resolve()
    if file.is_file() and file.stat().st_mode & stat.S_IROTH:
        with suppress(OSError):
            os.link(file, target)
            return
    shutil.copyfile(file, target)
    Path(target).chmod(0o644)

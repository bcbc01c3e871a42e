"""Starts the programs of a translation. Each run has its own sandbox, which sees only its own inputs.

The *converter* writes the ONNX file. The *native* run gets answers from the original model. The *gate* checks the ONNX
file, and compares it with those answers. A last run checks the translation on examples with expected answers.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol, TypeVar

import msgspec

from polyshare.core.domain.job import Role
from polyshare.errors import Invalid, PolyshareError, printable
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import NO_TELEMETRY, PROGRAMS, Finished, Mount, Prepared, Run, never
from polyshare.runner.translation import certify, model_search, untrusted_files
from polyshare.runner.translation.dialogue import Dialogue
from polyshare.toolkit.reports import MESSAGES, Line, Topic

T = TypeVar("T")
MAX_ONNX = 2**31 - 1  # protobuf's limit
DATA = "model.onnx.data"  # the external data of a larger model
MAX_ARRAYS = 4 * 1024**3
MAX_JSON = 16 * 1024 * 1024
Arguments = Mapping[str, str | tuple[Path, str]]  # of a program: text, or a path and its name in the sandbox
BASES = "/opt/ml/input/data"  # as in the training, where an adapter's configuration looks for its base
CODE = "/opt/ml/code"
_IN, _OUT = "/opt/ml/input", "/opt/ml/output"
_PROGRAMS = {  # for each role, its name in messages and its program
    "converter": ("the converter", "translate.py"),
    "native": ("the native run", "predict.py"),
    "gate": ("the gate", "main.py"),
    "answers": ("the check of the answers", "check_answers.py"),
}
# Pinned as in training: hash seeds and thread counts change the results.
REPEATABLE = {
    "PYTHONHASHSEED": "0",
    "OMP_NUM_THREADS": "1",
    "OPENBLAS_NUM_THREADS": "1",
    "MKL_NUM_THREADS": "1",
    "PROTOCOL_BUFFERS_PYTHON_IMPLEMENTATION": "upb",
    **NO_TELEMETRY,
}


class Execute(Protocol):
    """Runs a command in a sandbox until it ends, or until `ended` returns True."""

    def __call__(self, run: Run, ended: Callable[[], bool] = never) -> Finished: ...


class TranslationFailed(PolyshareError):
    """The message says why the model was not translated. `report` is the certificate, if its verdict is "disagrees"."""

    slug, status = "translation-failed", 422

    def __init__(self, message: str, report: Path | None = None) -> None:
        super().__init__(message)
        self.report = report


class LimitExceeded(TranslationFailed):
    """A run exceeded its limits, so another attempt would too."""


def is_public(log: Path) -> bool:
    """Whether the model's readers may see a run's log. All runs but the converter get rows, which errors can quote."""
    return log.name.startswith("convert-")


@dataclass(frozen=True, slots=True)
class Runs:
    """All runs share a work folder. With `concurrent`, two of them can run at once."""

    execute: Execute
    work: Path
    model: Path
    data: Path | None
    native: model_search.NativeModel
    framework: Prepared
    gate_environment: Prepared
    limits: Limits
    concurrent: bool
    processor: Path  # a folder with the files of the model's tokenizer or preprocessor
    code: Path | None  # the source of the model's training
    bases: Mapping[str, Path]  # inputs of that training, by channel

    def convert(self, name: str, options: Path) -> tuple[Path, certify.ConvertedSignature]:
        """The converted model and its signature; `name` is that of a new folder."""
        out = self._folder(f"{name}-out")
        arguments: Arguments = {
            "model": (self.model, "model"),
            "file": self.native.file,
            "options": (options, "options.json"),
        }
        self._run("converter", arguments, out, never)
        try:
            candidate = untrusted_files.copy(out / "candidate.onnx", self._folder(name) / "candidate.onnx", MAX_ONNX)
            if os.path.lexists(out / DATA):
                untrusted_files.copy(out / DATA, candidate.with_name(DATA), self.limits.disk_bytes)
        except Invalid as error:
            raise TranslationFailed(f"the converter left no usable ONNX file: {error}") from error
        try:
            return candidate, untrusted_files.decode(out / "signature.json", MAX_JSON, certify.ConvertedSignature)
        except Invalid as error:
            raise TranslationFailed(f"the converter left no usable signature: {error}") from error

    def gate(self, name: str) -> Dialogue:
        """A session with the gate (polyshare.toolkit.programs.gate.main)."""

        def start(requests: Path, out: Path, ended: Callable[[], bool]) -> None:
            arguments: Arguments = {"requests": (requests, "requests")}
            if self.data is not None:
                arguments = {**arguments, "test": (self.data, "test")}
            self._run("gate", arguments, out, ended, requests)

        limits = {"model.onnx": MAX_ONNX, DATA: self.limits.disk_bytes, "inputs.npz": MAX_ARRAYS, "json": MAX_JSON}
        limits |= {"standalone.onnx": MAX_ONNX, "standalone.json": MAX_JSON}
        return Dialogue(start, self.work / name, limits, concurrent=self.concurrent, replays=True)

    def answers(self, name: str, *, stages: bool = False) -> Dialogue:
        """A session with the native model. It sees signature and inputs, but no ONNX file, plan or test data."""

        def start(requests: Path, out: Path, ended: Callable[[], bool]) -> None:
            arguments: Arguments = {
                "model": (self.model, "model"),
                "file": self.native.file,
                "inputs": (requests, "inputs"),
            }
            flags = ("--stages",) if stages else ()
            self._run("native", arguments, out, ended, requests, flags)

        limits = {"npz": MAX_ARRAYS, "json": MAX_JSON}
        return Dialogue(start, self.work / name, limits, concurrent=self.concurrent and not stages)

    def check_answers(self, paths: Mapping[str, Path | None], texts: Mapping[str, str | None], result: type[T]) -> T:
        """Run the predictor, with the arguments that are set. No other run ever sees a program's examples."""
        out = self._folder("examples-out")
        arguments: Arguments = {
            **{name: (path, name) for name, path in paths.items() if path},
            **{name: text for name, text in texts.items() if text},
        }
        self._run("answers", arguments, out, never)
        return untrusted_files.decode(out / "checked.json", MAX_JSON, result)

    def write(self, name: str, document: object) -> Path:
        """Write a JSON file to the work folder."""
        path = self.work / name
        path.write_bytes(msgspec.json.encode(document))
        return path

    def tell_privately(self, messages: Iterable[str], topic: Topic) -> None:
        """Add to the work folder's MESSAGES, which only the readers of the data get."""
        for message in messages:
            with (self.work / MESSAGES).open("a", encoding="utf-8") as file:
                print(Line(topic, printable(message)), file=file)

    def _run(
        self,
        role: Role,
        arguments: Arguments,
        out: Path,
        ended: Callable[[], bool],
        requests: Path | None = None,
        flags: tuple[str, ...] = (),
    ) -> None:
        """Run the program of a role. Paths among its arguments are mounted read-only, and `requests` grows."""
        who, program = _PROGRAMS[role]
        environment = self.framework if role in ("converter", "native") else self.gate_environment
        command = ["python", f"{PROGRAMS}/{program}"]
        mounts = [Mount(out, _OUT, writable=True)]
        # No argument names this folder, because a job that was queued before an upgrade runs the older gate.
        if environment is self.gate_environment and any(self.processor.iterdir()):
            mounts.append(Mount(self.processor, f"{_IN}/processor"))
        if environment is self.framework:
            mounts += [Mount(folder, f"{BASES}/{channel}") for channel, folder in self.bases.items()]
            mounts += [Mount(self.code, CODE)] if self.code else []
        for name, value in arguments.items():
            if isinstance(value, tuple):
                mounts.append(Mount(value[0], f"{_IN}/{value[1]}", grows=value[0] == requests))
                command += [f"--{name}", f"{_IN}/{value[1]}"]
            else:
                command += [f"--{name}={value}"]
        command += [*flags, "--out", _OUT]
        log = out.with_suffix(".log")
        run = Run(environment, tuple(command), tuple(mounts), REPEATABLE, self.limits, log, role=role)
        finished = self.execute(run, ended)
        if finished.status == "done" or ended():
            return
        message = untrusted_files.text(out / "failure", 4096) or untrusted_files.tail(log, 600) or finished.reason
        if finished.status == "failed" and self.data is not None and not is_public(log):
            self.tell_privately([f"{who}: {message}"], Topic.ERROR)
            raise TranslationFailed(f"{who} failed")
        if finished.status == "failed":
            raise TranslationFailed(f"{who}: {message}")
        raise LimitExceeded(f"{who} was stopped ({finished.status}): {finished.reason}")

    def _folder(self, name: str) -> Path:
        folder = self.work / name
        folder.mkdir()
        return folder

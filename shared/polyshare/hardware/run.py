"""Runs an ONNX file once on one execution provider, in a sandbox: model files are untrusted."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from polyshare.data.rules import Rules
from polyshare.errors import Invalid, PolyshareError
from polyshare.hardware.providers import Target
from polyshare.model_files.formats import PRETRAINED_PROCESSOR
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import NO_TELEMETRY, PROGRAMS, Mount, Prepared, Run, ignore_log
from polyshare.translation import certificate, untrusted_files
from polyshare.translation.runs import DATA, MAX_ARRAYS, MAX_JSON

LIMITS = Limits(memory_bytes=4 * 1024**3, processes=2048, wall_seconds=600)
TABLES = {".csv": ".csv", ".jsonl": ".jsonl", ".ndjson": ".jsonl", ".parquet": ".parquet"}  # formats by suffix
_IN, _OUT = "/opt/ml/input", "/opt/ml/output"
_T = TypeVar("_T")


class NotRun(PolyshareError):
    """The model did not run; the message says why, and what to do."""

    slug, status = "not-run", 422


@dataclass(frozen=True, slots=True)
class InputPath:
    """A file or folder with values for one input by name, or with name "" for several inputs."""

    name: str
    path: Path


class RunReport(msgspec.Struct, frozen=True):
    """Reported by a run of an untrusted model: control characters, which a terminal would obey, are replaced."""

    def __post_init__(self) -> None:
        for name in self.__struct_fields__:
            value = getattr(self, name)
            if isinstance(value, str):
                msgspec.structs.force_setattr(self, name, plain(value))
            elif isinstance(value, list) and value and isinstance(value[0], str):
                msgspec.structs.force_setattr(self, name, [plain(text) for text in value])
            elif isinstance(value, list) and value and isinstance(value[0], dict):
                msgspec.structs.force_setattr(self, name, [{plain(k): plain(v) for k, v in d.items()} for d in value])


class Node(RunReport, frozen=True):
    provider: str
    name: str
    operator: str


class OutputPreview(RunReport, frozen=True):
    """An output; `values` has its first values as text."""

    name: str
    dtype: str
    shape: list[int]
    values: list[str]


class RunResult(RunReport, frozen=True):
    """The provider of each node, the times, and the outputs."""

    runtime: str
    seconds: float
    nodes: list[Node]
    milliseconds: dict[str, float]  # by provider
    outputs: list[OutputPreview]
    notices: list[str] = []  # about how the inputs were read
    rows: list[dict[str, str]] = []  # the first predictions in words, if they fit in a few columns


def run(
    model: Path,
    inputs: Sequence[InputPath],
    target: Target,
    *,
    cache: Path,
    output: Path | None = None,
    parameters: Mapping[str, str] = {},
    keep: Sequence[str] = (),
    limits: Limits = LIMITS,
    progress: Callable[[str], None] = ignore_log,
) -> RunResult:
    """Run `model` and save its outputs to `output`, if given: as a table (see TABLES) or else as arrays. Raises NotRun.

    `parameters` say how to read the inputs (docs/data.md), and `keep` which of their columns the table gets too.
    """
    from polyshare.sandbox import environment  # late, like `choose`: Windows can't import these

    prepared = environment.prepare(environment.resolve(target.provider.environment), cache, progress)
    with Workbench(prepared, limits, target) as bench:
        files = [(one, bench.add(one.path, f"{number}{one.path.suffix}")) for number, one in enumerate(inputs)]
        asked = request(model, files, output, parameters, keep)
        progress(f"running on {target.provider.execution}")
        out = bench.run(
            "run.py",
            onnx=bench.add_model(model),
            options=bench.write("options.json", program_options(target) | asked),
        )
        ran = bench.read(out / "ran.json", RunResult)
        if output is not None:
            deliver(bench.collect(out, [asked["output"]]) / asked["output"], output)
    return ran


def request(
    model: Path,
    files: Sequence[tuple[InputPath, str]],
    output: Path | None,
    parameters: Mapping[str, str],
    keep: Sequence[str],
) -> dict[str, Any]:
    """The request to polyshare.inference.running. `files` are the inputs, with the paths that it can open."""
    saved = ""
    if output is not None:
        saved = f"outputs{TABLES.get(output.suffix.lower(), '.npz')}"
    if keep and saved.endswith(".npz"):
        raise Invalid("--keep needs a table as the output: name a .csv, .jsonl or .parquet file")
    inputs = [{"name": one.name, "file": one.path.name, "path": path} for one, path in files]
    return {
        "inputs": inputs,
        "rules": _rules(model),
        "parameters": dict(parameters),
        "keep": list(keep),
        "output": saved,
    }


def deliver(file: Path, output: Path) -> None:
    """Move a file to another file system, where it appears whole or not at all."""
    with tempfile.TemporaryDirectory(prefix=".polyshare-", dir=output.absolute().parent) as beside:
        Path(shutil.move(file, beside)).replace(output)


def limits_for(model: Path) -> Limits:
    """The default limits, which follow the model's size."""
    size = sum(path.stat().st_size for path in (model, *_companions(model)))
    seconds = LIMITS.wall_seconds * (1 + size // 2**26)
    return replace(LIMITS, memory_bytes=LIMITS.memory_bytes + 5 * (size >> 26 << 26), wall_seconds=seconds)


def _companions(model: Path) -> list[Path]:
    """The files beside a model that belong to it. The model itself can't name others."""
    processing = _rules(model).get("processing")
    listed = processing.get("files", []) if processing else []
    names = {DATA, f"{model.name}.data", f"{model.name}_data", *filter(PRETRAINED_PROCESSOR.fullmatch, listed)}
    return [path for path in map(model.with_name, sorted(names)) if path.is_file()]


def _rules(model: Path) -> Rules:
    """How files become the model's inputs, if its certificate is beside it."""
    path = model.with_name("certificate.json")
    if not path.is_file():
        return {}
    return read_certificate(path).rules()


def read_certificate(path: Path) -> certificate.Certificate:
    """Read an untrusted certificate of any schema. Raises Invalid."""
    try:
        return certificate.decode(bytes(untrusted_files.decode(path, MAX_JSON, msgspec.Raw)))
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Invalid(f"{path.name} is malformed: {error}") from error


def plain(text: str) -> str:
    """Replace characters that are not printable."""
    return "".join(c if c.isprintable() else "\N{REPLACEMENT CHARACTER}" for c in text)


def program_options(target: Target) -> dict[str, object]:
    """The options that run.py and conform.py take."""
    return {
        "provider": target.provider.execution,
        "options": dict(target.options),
        "allow_cpu": target.allow_cpu,
    }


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
        """Add a copy of a file or folder, readable in the sandbox; returns its path there."""
        target = self._work / name
        target.parent.mkdir(exist_ok=True)
        if path.is_dir():
            shutil.copytree(path, target, copy_function=shutil.copyfile)
        else:
            shutil.copyfile(path, target)
        for one in (target, *target.rglob("*")):
            one.chmod(0o755 if one.is_dir() else 0o644)
        self._mounts.append(Mount(target, f"{_IN}/{name}"))
        return f"{_IN}/{name}"

    def add_model(self, model: Path) -> str:
        """Add an ONNX file with its external data and its preprocessor; returns its path in the sandbox."""
        for path in _companions(model):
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
        from polyshare.sandbox.choose import choose

        out = self._work / f"out-{Path(program).name}"
        out.mkdir()
        command = ["python", str(Path(PROGRAMS, program)), "--out", _OUT]
        for name, value in arguments.items():
            command += [f"--{name}", value]
        log = out.with_suffix(".log")
        mounts = (*self._mounts, *self._more, Mount(out, _OUT, writable=True))
        run = Run(self._prepared, tuple(command), mounts, self._environ, self._limits, log, devices=self._devices)
        finished = choose("uv:", trusted=True).run(run)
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
        collected.mkdir()
        for name in names:
            try:
                untrusted_files.copy(out / name, collected / name, MAX_ARRAYS)
            except Invalid as error:
                raise NotRun(f"the run left no usable answer: {error.message}") from error
        return collected

    lay, take = add, collect  # their names in 298dfcf

    def read(self, path: Path, kind: type[_T]) -> _T:
        """Read a JSON document that a program wrote."""
        try:
            return untrusted_files.decode(path, MAX_JSON, kind)
        except Invalid as error:
            raise NotRun(f"the run left no usable answer: {error.message}") from error

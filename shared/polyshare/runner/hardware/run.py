"""Runs an ONNX file once on one execution provider, in a sandbox: model files are untrusted."""

from __future__ import annotations

import shutil
import tempfile
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any
from zipfile import BadZipFile, ZipFile

import msgspec

from polyshare.errors import Invalid
from polyshare.runner.hardware.model_folder import companions, rules_of
from polyshare.runner.hardware.providers import Target
from polyshare.runner.hardware.workbench import NotRun
from polyshare.runner.hardware.workbench import Workbench as Workbench  # programs import it from here
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import ignore_log

LIMITS = Limits(memory_bytes=4 * 1024**3, processes=2048, wall_seconds=600)
FORMATS = ".csv", ".json", ".jsonl", ".ndjson", ".parquet", ".npz"  # the suffixes of outputs


@dataclass(frozen=True, slots=True)
class InputPath:
    """A file or folder with the values of the input `name`. If `name` is empty, it has those of several inputs."""

    name: str
    path: Path


class RunReport(msgspec.Struct, frozen=True):
    """A report from the run of an untrusted model. Control characters are replaced: a terminal would obey them."""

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


def run_onnx(
    model: Path,
    inputs: Sequence[InputPath],
    target: Target,
    *,
    cache: Path,
    output: Path | None = None,
    parameters: Mapping[str, str] = {},
    keep: Sequence[str] = (),
    pictures: Path | None = None,
    limits: Limits = LIMITS,
    progress: Callable[[str], None] = ignore_log,
) -> RunResult:
    """Run `model` and save its outputs to `output`, if given, in one of the FORMATS. Raises NotRun.

    `parameters` say how to read the inputs (docs/data.md), and `keep` which of their columns the table gets too.
    The new folder `pictures` gets the images with their boxes or masks.
    """
    from polyshare.runner.sandbox import environment  # late, like `choose`: Windows can't import these

    prepared = environment.prepare_environment(
        environment.resolve_environment(target.provider.environment), cache, progress
    )
    with Workbench(prepared, limits, target) as bench:
        files = [(one, bench.add(one.path, f"{number}{one.path.suffix}")) for number, one in enumerate(inputs)]
        asked = request(model, files, output, parameters, keep, pictures)
        progress(f"running on {target.provider.execution}")
        out = bench.run(
            "run.py",
            onnx=bench.add_model(model),
            options=bench.write("options.json", program_options(target) | asked),
        )
        ran = bench.read(out / "ran.json", RunResult)
        if output is not None:
            deliver(bench.collect(out, [asked["output"]]) / asked["output"], output)
        if pictures is not None:
            deliver_pictures(bench.collect(out, [asked["pictures"]]) / asked["pictures"], pictures)
    return ran


def request(
    model: Path,
    files: Sequence[tuple[InputPath, str]],
    output: Path | None,
    parameters: Mapping[str, str],
    keep: Sequence[str],
    pictures: Path | None,
) -> dict[str, Any]:
    """Builds the request for polyshare.toolkit.inference.running. `files` pairs each input with its path there."""
    saved = ""
    if output is not None:
        saved = f"outputs{output.suffix.lower()}"
    if keep and saved.endswith(".npz"):
        raise Invalid("--keep needs a table as the output: name a .csv, .jsonl or .parquet file")
    inputs = [{"name": one.name, "file": one.path.name, "path": path} for one, path in files]
    return {
        "inputs": inputs,
        "rules": rules_of(model),
        "parameters": dict(parameters),
        "keep": list(keep),
        "output": saved,
        "pictures": "pictures.zip" if pictures else "",
    }


def deliver(file: Path, output: Path) -> None:
    """Move a file to another file system, where it appears whole or not at all."""
    with tempfile.TemporaryDirectory(prefix=".polyshare-", dir=output.absolute().parent) as beside:
        Path(shutil.move(file, beside)).replace(output)


def deliver_pictures(archive: Path, folder: Path) -> None:
    """Unpack an untrusted archive as a new folder, which appears whole or not at all. Raises NotRun."""
    with tempfile.TemporaryDirectory(prefix=".polyshare-", dir=folder.absolute().parent) as beside:
        try:
            with ZipFile(archive) as pictures:
                if sum(one.file_size for one in pictures.infolist()) > archive.stat().st_size:
                    raise BadZipFile("it is compressed")
                pictures.extractall(Path(beside, "pictures"))
        except BadZipFile as error:
            raise NotRun(f"the run left no usable pictures: {error}") from error
        Path(beside, "pictures").rename(folder)


def limits_for(model: Path) -> Limits:
    """Returns the default limits for a model. Time and memory grow with each 64 MiB of its files."""
    size = sum(path.stat().st_size for path in (model, *companions(model)))
    seconds = LIMITS.wall_seconds * (1 + size // 2**26)
    return replace(LIMITS, memory_bytes=LIMITS.memory_bytes + 5 * (size >> 26 << 26), wall_seconds=seconds)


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

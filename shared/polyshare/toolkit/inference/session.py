"""Opens an ONNX model on one execution provider. There is no silent fallback."""

from __future__ import annotations

import ctypes
import json
import os
import re
import sys
import tempfile
import weakref
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, nullcontext
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np
import onnxruntime

from polyshare.toolkit.data.report import Refused, listed
from polyshare.toolkit.inference.tensors import Tensor

CPU, CUDA = "CPUExecutionProvider", "CUDAExecutionProvider"
# By default, CUDA rounds the factors of products to TF32's 10 bits, which is far outside a certificate's tolerances.
_DEFAULT_OPTIONS = {CUDA: {"use_tf32": "0"}}
_CAUSES = {  # by the words in an error of ONNX Runtime
    "unknown category|out of (data )?bounds": "probably because a value is no category or token that the model knows",
    "allocat": "because it needs more memory: pass fewer rows at a time",
    "shape|dimension|rank|broadcast": "probably because an input has a size that the model doesn't take",
}
_MAX_NAMES = 20
_MAX_MESSAGE = 600
_ERRORS, _FATAL = 3, 4  # levels of ONNX Runtime's log


class RunFailed(Refused):
    """The model got its inputs, and failed or answered NaN."""


@dataclass(frozen=True)
class ProviderChoice:
    """An execution provider by ONNX Runtime's name, its options, and whether other nodes may run on the CPU."""

    provider: str = CPU
    options: Mapping[str, str] = field(default_factory=dict)
    allow_cpu: bool = False
    threads: int | None = None  # for one run; by default one for each core

    def all_options(self) -> dict[str, str]:
        """The options that the provider gets: the user's override our defaults."""
        return {**_DEFAULT_OPTIONS.get(self.provider, {}), **self.options}


class RuntimeSession:
    """A model in ONNX Runtime. Several threads can run it at once."""

    def __init__(self, path: Path, target: ProviderChoice) -> None:
        """Raises Refused if the provider is not in this build or can't start here, or does not support some nodes."""
        there = available_providers()
        if target.provider not in there:
            raise Refused(f"this build, {runtime()}, has no {target.provider}; it has {', '.join(sorted(there))}")
        if target.provider == CUDA:
            onnxruntime.preload_dlls(directory="")  # CUDA's and cuDNN's libraries, from the environment's wheels
        self.path, self._target = path, target
        try:
            self.native = self._open_supported()
        except Refused:
            raise
        except Exception as error:  # ONNX Runtime's own errors have no common class
            raise Refused(f"{runtime()} can't run the model on {target.provider}: {_shorten(error)}") from error
        weakref.finalize(self, _abandon_in_fork, self.native, os.getpid())
        self.inputs = tuple(map(Tensor.of, self.native.get_inputs()))
        self.outputs = tuple(map(Tensor.of, self.native.get_outputs()))
        self._quiet = onnxruntime.RunOptions()
        self._quiet.log_severity_level = _FATAL  # the error of a run is raised, so it needs no line in the log

    def run(self, names: Sequence[str], feed: Mapping[str, np.ndarray]) -> list[Any]:
        """The outputs with these names. Raises RunFailed."""
        try:
            found: list[Any] = self.native.run(names, feed, self._quiet)
        except Exception as error:  # ONNX Runtime's own errors have no common class
            raise RunFailed(f"the run failed, {_likely_cause(error)}. ONNX Runtime says: {_shorten(error)}") from error
        return found

    def _model(self) -> str | bytes:
        return str(self.path)

    def _options(self) -> Any:
        options = onnxruntime.SessionOptions()
        options.log_severity_level = _ERRORS
        options.intra_op_num_threads = self._target.threads or 0
        options.add_session_config_entry("session.record_ep_graph_assignment_info", "1")
        options.add_session_config_entry("session.intra_op.allow_spinning", "0")  # it is very slow on a busy machine
        return options

    def _open_supported(self) -> Any:
        """Open the model. Raises Refused if nodes need the CPU, and that is not allowed."""
        strict = self._target.provider != CPU and not self._target.allow_cpu
        try:
            return self._open(strict=strict)
        except Exception as error:
            if strict and "fallback to CPU EP has been explicitly disabled" in str(error):
                raise Refused(self._unsupported_nodes()) from error
            raise

    def _open(self, *, strict: bool) -> Any:
        provider, options = self._target.provider, self._options()
        if strict:
            options.add_session_config_entry("session.disable_cpu_ep_fallback", "1")
        wanted: list[Any] = [(provider, self._target.all_options())]
        if provider != CPU and not strict:
            wanted.append(CPU)
        with nullcontext(list[str]()) if provider == CPU else _captured_stderr() as messages:
            native = onnxruntime.InferenceSession(self._model(), options, providers=wanted, enable_fallback=0)
        native.disable_fallback()
        if provider not in native.get_providers():
            raise Refused(
                f"{provider} could not start: its device can't be reached, or its driver or a library is missing: "
                f"{' '.join(messages)[:1000]}"
            )
        return native

    def _unsupported_nodes(self) -> str:
        left = [node for node in _nodes(self._open(strict=False)) if node["provider"] != self._target.provider]
        operators = ", ".join(f"{count} {name}" for name, count in Counter(n["operator"] for n in left).most_common())
        names = listed((node["name"] for node in left), _MAX_NAMES)
        which = f"{len(left)} of the nodes ({operators}): {names}" if left else "some of the nodes"
        return (
            f"{self._target.provider} does not support {which}. "
            "--allow-cpu (in Python, allow_cpu=True) lets them run on the CPU. That costs little for nodes that only "
            "compute shapes, which ONNX Runtime leaves to the CPU on purpose"
        )


class ObservedSession(RuntimeSession):
    """A session for one thread, which reports where its nodes run and how long they take."""

    def __init__(self, path: Path, target: ProviderChoice, scratch: Path, content: bytes | None = None) -> None:
        """The profile is written to the folder `scratch`. `content` replaces the file's bytes."""
        self._scratch, self._content = scratch, content
        self._profiled: dict[str, float] | None = None
        super().__init__(path, target)
        self.nodes = _nodes(self.native)  # after the basic optimisations

    def profile(self) -> dict[str, float]:
        """The milliseconds that each provider ran until the first call of this method, which ends the profiling.

        Raises Refused if a node ran on a provider that was not requested.
        """
        if self._profiled is None:
            self._profiled = _profiled(Path(self.native.end_profiling()))
            others = set(self._profiled) - {self._target.provider}
            if self._target.allow_cpu:
                others.discard(CPU)
            if others:
                raise Refused(f"{', '.join(sorted(others))} ran nodes, though {self._target.provider} was requested")
        return self._profiled

    def _model(self) -> str | bytes:
        return super()._model() if self._content is None else self._content

    def _options(self) -> Any:
        options = super()._options()
        options.enable_profiling = True
        options.profile_file_prefix = str(self._scratch / "profile")
        options.add_session_config_entry("session.model_external_initializers_file_folder_path", str(self.path.parent))
        return options


def available_providers() -> list[str]:
    """The execution providers of this build of ONNX Runtime."""
    return list(onnxruntime.get_available_providers())


def runtime() -> str:
    """The package and version of ONNX Runtime."""
    return f"{onnxruntime.package_name} {onnxruntime.__version__}"


def _abandon_in_fork(native: Any, owner: int) -> None:
    """In a forked process, keep the parent's session alive forever.

    The process can run that session, but would crash when it closes it: the threads to stop are missing.
    """
    if os.getpid() != owner:
        ctypes.pythonapi.Py_IncRef(ctypes.py_object(native))


def _likely_cause(error: Exception) -> str:
    causes = (cause for words, cause in _CAUSES.items() if re.search(words, str(error), re.IGNORECASE))
    return next(causes, "because the model can't compute with these inputs")


def _shorten(error: Exception) -> str:
    """ONNX Runtime's message, or its end: the cause comes last, after the position in the source code."""
    text = " ".join(str(error).split())
    return text if len(text) <= _MAX_MESSAGE else f"… {text[-_MAX_MESSAGE:]}"


@contextmanager
def _captured_stderr() -> Iterator[list[str]]:
    """Capture the words written to stderr, where ONNX Runtime logs."""
    words: list[str] = []
    kept = os.dup(2)
    with tempfile.TemporaryFile() as file:
        os.dup2(file.fileno(), 2)
        try:
            yield words
        finally:
            os.dup2(kept, 2)
            os.close(kept)
            file.seek(0)
            text = file.read().decode(errors="replace")
            words += re.sub(r"\x1b\[[0-9;]*m", "", text).split()
            sys.stderr.write(text)


def _nodes(native: Any) -> list[dict[str, str]]:
    """The provider, name and operator of each node. ONNX Runtime lists them since version 1.24."""
    parts: list[Any] = getattr(native, "get_provider_graph_assignment_info", list)()
    placed = [(part.ep_name, node) for part in parts for node in part.get_nodes()]
    return [
        {
            "provider": provider,
            "name": node.name or f"{node.op_type}_{number}",
            "operator": f"{node.domain}.{node.op_type}" if node.domain else node.op_type,
        }
        for number, (provider, node) in enumerate(placed, 1)
    ]


def _profiled(path: Path) -> dict[str, float]:
    milliseconds: dict[str, float] = {}
    for event in json.loads(path.read_text("utf-8")):
        if event.get("cat") == "Node" and (provider := event.get("args", {}).get("provider")):
            milliseconds[provider] = milliseconds.get(provider, 0) + event["dur"] / 1000
    return milliseconds

"""Opens an ONNX model on one execution provider and reports where each node runs. There is no silent fallback."""

from __future__ import annotations

import json
import os
import re
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import onnx
import onnxruntime
from admit import Refused
from onnx_graph import graphs

CPU = "CPUExecutionProvider"
_MAX_NAMES = 20
_MAX_MESSAGE = 600


@dataclass(frozen=True)
class Target:
    """An execution provider by ONNX Runtime's name, its options, and whether other nodes may run on the CPU."""

    provider: str
    options: dict[str, str]
    allow_cpu: bool = False


class ProviderSession:
    """A session, and `nodes`: provider, name and operator of each node after the basic optimisations."""

    def __init__(self, path: Path, target: Target) -> None:
        """Raises Refused if the provider is not in this build or can't start here, or does not support some nodes."""
        there = onnxruntime.get_available_providers()
        if target.provider not in there:
            raise Refused(f"this build, {runtime()}, has no {target.provider}; it has {', '.join(sorted(there))}")
        if target.provider == "CUDAExecutionProvider":
            onnxruntime.preload_dlls(directory="")  # CUDA's and cuDNN's libraries, from the environment's wheels
        self._data, self._folder, self._target = _named(path), path.parent, target
        strict = target.provider != CPU and not target.allow_cpu
        try:
            self.session = self._open(strict=strict)
        except Refused:
            raise
        except Exception as error:  # ONNX Runtime's own errors have no common class
            if strict and "fallback to CPU EP has been explicitly disabled" in str(error):
                raise Refused(self._unsupported_nodes()) from error
            raise Refused(f"{runtime()} can't run the model on {target.provider}: {shorten(error)}") from error
        self.nodes = _nodes(self.session)
        self._profiled: dict[str, float] | None = None

    def profile(self) -> dict[str, float]:
        """Milliseconds per provider so far. Raises Refused if a node ran on another provider than requested."""
        if self._profiled is None:
            self._profiled = _profiled(Path(self.session.end_profiling()))
            others = set(self._profiled) - {self._target.provider}
            if self._target.allow_cpu:
                others.discard(CPU)
            if others:
                raise Refused(f"{', '.join(sorted(others))} ran nodes, though {self._target.provider} was requested")
        return self._profiled

    def _open(self, *, strict: bool) -> onnxruntime.InferenceSession:
        options = onnxruntime.SessionOptions()
        options.log_severity_level = 3
        options.enable_profiling = True
        options.profile_file_prefix = "/tmp/profile"  # noqa: S108, the sandbox's own
        options.add_session_config_entry("session.record_ep_graph_assignment_info", "1")
        options.add_session_config_entry("session.model_external_initializers_file_folder_path", str(self._folder))
        options.add_session_config_entry("session.intra_op.allow_spinning", "0")  # it is very slow on a busy machine
        if strict:
            options.add_session_config_entry("session.disable_cpu_ep_fallback", "1")
        wanted: list[Any] = [(self._target.provider, self._target.options)]
        if self._target.provider != CPU and not strict:
            wanted.append(CPU)
        with _captured_stderr() as messages:
            session = onnxruntime.InferenceSession(self._data, options, providers=wanted, enable_fallback=0)
        session.disable_fallback()
        if self._target.provider not in session.get_providers():
            raise Refused(
                f"{self._target.provider} could not start: its device can't be reached, or its driver or a library "
                f"is missing: {' '.join(messages)[:1000]}"
            )
        return session

    def _unsupported_nodes(self) -> str:
        left = [node for node in _nodes(self._open(strict=False)) if node["provider"] != self._target.provider]
        operators = ", ".join(f"{count} {name}" for name, count in Counter(n["operator"] for n in left).most_common())
        names = ", ".join(node["name"] for node in left[:_MAX_NAMES])
        more = f" and {len(left) - _MAX_NAMES} more" if len(left) > _MAX_NAMES else ""
        return (
            f"{self._target.provider} does not support {len(left)} of the nodes ({operators}): {names}{more}. "
            "--allow-cpu lets them run on the CPU; or convert the model without these operators"
        )


def runtime() -> str:
    """The package and version of ONNX Runtime."""
    return f"{onnxruntime.package_name} {onnxruntime.__version__}"


def shorten(error: Exception) -> str:
    """ONNX Runtime's message, or its end: the cause comes last, after the position in the source code."""
    text = " ".join(str(error).split())
    return text if len(text) <= _MAX_MESSAGE else f"… {text[-_MAX_MESSAGE:]}"


def _named(path: Path) -> bytes:
    """The file with unnamed nodes named by operator and number: canonical files have no names."""
    try:
        model = onnx.load_model_from_string(path.read_bytes())
    except Exception as error:  # protobuf has no public error class
        raise Refused("the file is not ONNX: it does not parse as a protobuf of onnx.ModelProto") from error
    for number, node in enumerate((node for graph in graphs(model.graph) for node in graph.node), 1):
        node.name = node.name or f"{node.op_type}_{number}"
    return model.SerializeToString()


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


def _nodes(session: onnxruntime.InferenceSession) -> list[dict[str, str]]:
    return [
        {
            "provider": part.ep_name,
            "name": node.name,
            "operator": f"{node.domain}.{node.op_type}" if node.domain else node.op_type,
        }
        for part in session.get_provider_graph_assignment_info()
        for node in part.get_nodes()
    ]


def _profiled(path: Path) -> dict[str, float]:
    milliseconds: Counter[str] = Counter()
    for event in json.loads(path.read_text("utf-8")):
        if event.get("cat") == "Node" and event.get("args", {}).get("provider"):
            milliseconds[event["args"]["provider"]] += event["dur"] / 1000
    return dict(milliseconds)

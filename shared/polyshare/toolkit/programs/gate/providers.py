"""Opens an untrusted ONNX file on one execution provider, for run.py and conform.py."""

from __future__ import annotations

import tempfile
from pathlib import Path
from typing import Any

import onnx

from polyshare.toolkit.inference import Refused
from polyshare.toolkit.inference.session import ObservedSession, ProviderChoice
from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs


def observed(path: Path, options: dict[str, Any]) -> ObservedSession:
    """`options` has `provider`, `options` and `allow_cpu`. Raises Refused."""
    target = ProviderChoice(options["provider"], options["options"], options["allow_cpu"])
    return ObservedSession(path, target, Path(tempfile.gettempdir()), _named(path))


def _named(path: Path) -> bytes:
    """The file with unnamed nodes named by operator and number: canonical files have no names."""
    try:
        model = onnx.load_model_from_string(path.read_bytes())
    except Exception as error:  # protobuf has no public error class
        raise Refused("the file is not ONNX: it does not parse as a protobuf of onnx.ModelProto") from error
    for number, node in enumerate((node for graph in graphs(model.graph) for node in graph.node), 1):
        node.name = node.name or f"{node.op_type}_{number}"
    return model.SerializeToString()

"""Runs a verified translation (an ONNX model) in this process, on a machine that has no sandbox.

Its operators were checked when the model was translated.
"""

from __future__ import annotations

import importlib.util
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path

from polyshare.core.advice.installing import install_extra
from polyshare.core.domain import decoding
from polyshare.errors import Unavailable
from polyshare.runner.hardware.providers import Target
from polyshare.runner.hardware.run import InputPath, RunResult, deliver, deliver_pictures, request
from polyshare.runner.hardware.workbench import NotRun
from polyshare.runner.sandbox.run import Overloaded


def why_unsandboxed(target: Target, cache: Path) -> str | None:
    """Why this machine has no sandbox for the target; None if it has one."""
    if sys.platform != "linux":
        return "it needs Linux"
    from polyshare.runner.sandbox import environment, installer
    from polyshare.runner.sandbox.choose import choose_sandbox

    if not (
        installer.find_uv()
        or environment.is_installed(environment.resolve_environment(target.provider.environment), cache)
    ):
        return "uv is not installed"
    try:
        choose_sandbox("uv:", trusted=True)
    except Overloaded:
        raise
    except Unavailable:
        return "bubblewrap is missing or doesn't work, see polyshare doctor"
    return None


def run_unsandboxed(
    model: Path,
    inputs: Sequence[InputPath],
    target: Target,
    *,
    output: Path | None = None,
    parameters: Mapping[str, str] = {},
    keep: Sequence[str] = (),
    pictures: Path | None = None,
) -> RunResult:
    """Like `run_onnx`, with this Python's own ONNX Runtime and without limits. Raises NotRun."""
    if missing := [name for name in ("numpy", "pyarrow", "onnxruntime") if importlib.util.find_spec(name) is None]:
        raise Unavailable(f"without a sandbox, run needs {', '.join(missing)}: {install_extra('predict')}")
    from polyshare.toolkit.inference import ObservedSession, ProviderChoice, Refused, run_model

    asked = request(model, [(one, str(one.path)) for one in inputs], output, parameters, keep, pictures)
    where = ProviderChoice(target.provider.execution, target.options, target.allow_cpu)
    # After an error, ONNX Runtime still has its empty profile open, which Windows then can't delete.
    with tempfile.TemporaryDirectory(prefix="polyshare-run-", ignore_cleanup_errors=True) as name:
        try:
            found = run_model(ObservedSession(model, where, Path(name)), asked, Path(name))
        except Refused as error:
            raise NotRun(str(error)) from error
        if output is not None:
            deliver(Path(name, asked["output"]), output)
        if pictures is not None:
            deliver_pictures(Path(name, asked["pictures"]), pictures)
    return decoding.convert(found, RunResult)

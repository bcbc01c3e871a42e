"""Runs ONNX files on this machine's hardware, for `polyshare run` and `polyshare conform`."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.runner.hardware.conform import HardwareComparison, check_conformance
    from polyshare.runner.hardware.providers import Target, named
    from polyshare.runner.hardware.run import FORMATS, InputPath, RunResult, limits_for, run_onnx
    from polyshare.runner.hardware.statement import statement_of
    from polyshare.runner.hardware.unsandboxed import run_unsandboxed, why_unsandboxed
else:
    __getattr__, __dir__ = import_on_use(__file__)

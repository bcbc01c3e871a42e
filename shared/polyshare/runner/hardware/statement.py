"""The outcome of `hardware.conform` as a statement, which `Client.conform` records."""

from __future__ import annotations

from dataclasses import asdict
from pathlib import Path

from polyshare.core.api import ConformedInputs, ConformedOutput, Hardware, Statement
from polyshare.core.disk.hashing import hash_file
from polyshare.runner.hardware.conform import HardwareComparison
from polyshare.runner.hardware.providers import Target
from polyshare.runner.sandbox.environment import resolve_environment


def statement_of(found: HardwareComparison, folder: Path, target: Target) -> Statement:
    """Builds the statement from the result of `check_conformance`, and the folder and target of that call."""
    return Statement(
        result="MATCH" if found.outcome == "MATCH" else "MISMATCH",
        reasons=found.reasons[:50],
        hardware=Hardware(
            provider=target.provider.execution,
            options=dict(target.options),
            runtime=found.machine["runtime"],
            environment=resolve_environment(target.provider.environment),
            **target.hardware(),
        ),
        onnx=str(hash_file(folder / "model.onnx").digest),
        certificate=str(hash_file(folder / "certificate.json").digest),
        inputs=ConformedInputs(digest=found.inputs, as_certified=found.as_certified, rows=found.rows),
        outputs=[ConformedOutput(**asdict(output)) for output in found.outputs],
        nodes_elsewhere=[name[:1000] for name in found.nodes_elsewhere[:1000]],
    )

"""Builds the run record, which states how a job ran, and reads parts of stored records.

The record is an in-toto Statement v1 with a SLSA provenance v1 predicate (slsa.dev/spec/v1.0). Its *class* lists the
properties of the machine and the other conditions that two runs must share to give the same bytes. `comparable`
extracts the parts that matter for reproducibility.
"""

from __future__ import annotations

import hashlib
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.core.domain.manifest import Entry
from polyshare.core.domain.saved import (
    LOST_ATTEMPT,
    SEARCHED_FOR_ROW_VALUES,
    SEARCHED_FOR_TABLES,
    SPARE_CHECKPOINTS,
    UNRECOGNISED_FILES,
)
from polyshare.core.domain.wheel import Wheel
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished

STATEMENT = "https://in-toto.io/Statement/v1"
PREDICATE = "https://slsa.dev/provenance/v1"
# Optional keys of the class.
START = "start"  # set if nobody can repeat the run, because the checkpoints that it started from are gone
SANDBOX = "sandbox"  # set if the job ran as a plain process, without namespaces
CONTRACT = "contract"  # the revision of the rules by which a user's program ran (see `contract`), if it is above 1

MACHINE_CORES = "machineCores"


@dataclass(slots=True)
class RunRecord:
    """The data of a run. The steps of the job fill it in."""

    job: str
    attempt: int
    action: str
    builder: str
    started: float = field(default_factory=time.time)
    asset: str = ""
    environment: str = ""
    program: str = ""
    arguments: Sequence[str] = ()
    contract: int = 1
    seed: int | None = None
    parameters: Mapping[str, Any] = field(default_factory=dict)
    limits: Limits | None = None
    inputs: Mapping[str, str] = field(default_factory=dict)  # from the job document
    machine: Mapping[str, str] = field(default_factory=dict)
    machine_cores: int | None = None  # os.cpu_count(), which a sandbox can't hide; None on a cluster
    wheels: Sequence[Wheel] = ()
    sandbox: str = ""
    gaps: Sequence[str] = ()  # the weaknesses of the sandbox's isolation
    warnings: Sequence[str] = ()  # for the user; not part of the statement
    resumed_from: str = ""  # the origin of the checkpoints that it started with: a model's id, or LOST_ATTEMPT
    checkpoints: str = ""  # the content root of the checkpoints that the run left
    spare_checkpoints: Mapping[str, str] | None = None  # by path, the digests of checkpoints left out of the model
    unrecognised: Sequence[str] = ()  # files that joined the model only because no file was a known model
    finished: Finished | None = None
    is_searched_for_row_values: bool = False
    log: Path | None = None

    def begun(self) -> dict[str, Any]:
        """Returns the fields that were filled in before the run, as JSON, for `resume` in another process."""
        return {
            "started": self.started,
            "sandbox": self.sandbox,
            "resumed_from": self.resumed_from,
            "gaps": list(self.gaps),
            "wheels": [asdict(wheel) for wheel in self.wheels],
            "warnings": list(self.warnings),
        }

    def resume(self, begun: Mapping[str, Any]) -> None:
        """Restore the fields that the method `begun` returned in another process."""
        self.started = float(begun["started"])
        self.sandbox = begun["sandbox"]
        self.gaps = begun["gaps"]
        self.wheels = [Wheel(**wheel) for wheel in begun.get("wheels", ())]
        self.warnings = begun.get("warnings", ())
        self.resumed_from = begun.get("resumed_from", "")

    def statement(self, outputs: Sequence[Entry], *, now: float | None = None) -> dict[str, Any]:
        """Returns the in-toto Statement about these outputs, as JSON. `now` is the end of the run in Unix seconds."""
        return {
            "_type": STATEMENT,
            "subject": [{"name": entry.path, **_descriptor(entry)} for entry in outputs],
            "predicateType": PREDICATE,
            "predicate": {
                "buildDefinition": {
                    "buildType": f"urn:polyshare:job:{self.action}:1",
                    "externalParameters": self._external_parameters(),
                    "internalParameters": self._internal_parameters(),
                    "resolvedDependencies": self._dependencies(),
                },
                "runDetails": self._run_details(time.time() if now is None else now),
            },
        }

    def _external_parameters(self) -> dict[str, Any]:
        """Returns the settings that come from the job's request."""
        external: dict[str, Any] = {"asset": self.asset, "parameters": dict(self.parameters), "program": self.program}
        if self.arguments:
            external["arguments"] = list(self.arguments)
        if self.seed is not None:
            external["seed"] = self.seed
        return external

    def _internal_parameters(self) -> dict[str, Any]:
        """Returns the conditions under which the platform ran the job."""
        internal: dict[str, Any] = {
            "class": self._machine_class(),
            "wheels": [{"name": wheel.name, "version": wheel.version, "sha256": wheel.sha256} for wheel in self.wheels],
            "limits": self.limits.to_json() if self.limits else {},
            "sandbox": {"name": self.sandbox, "gaps": list(self.gaps)},
        }
        if self.machine_cores:
            internal[MACHINE_CORES] = self.machine_cores
        if self.resumed_from:
            internal["resumedFrom"] = self.resumed_from
        return internal

    def _machine_class(self) -> dict[str, str]:
        """Returns the machine's properties, and the other conditions that can change the bytes of the outputs."""
        conditions = dict(self.machine)
        if self.resumed_from == LOST_ATTEMPT:  # `reproduce` then doesn't count different bytes as a mismatch
            conditions[START] = f"the checkpoints of {LOST_ATTEMPT}"
        if self.sandbox == PLAIN_PROCESS:  # its paths differ in each run, and can end up in the files
            conditions[SANDBOX] = PLAIN_PROCESS
        if self.contract > 1:
            conditions[CONTRACT] = str(self.contract)
        return conditions

    def _dependencies(self) -> list[dict[str, Any]]:
        """Returns the inputs, followed by the environment if it is pinned."""
        dependencies = dependencies_on(self.inputs)
        if "@sha256:" in self.environment:
            name, _, digest = self.environment.partition("@sha256:")
            dependencies.append({"name": name, "digest": {"sha256": digest}})
        return dependencies

    def _run_details(self, ended: float) -> dict[str, Any]:
        metadata: dict[str, Any] = {
            "invocationId": f"{self.job}/{self.attempt}",
            "startedOn": _time(self.started),
            "finishedOn": _time(ended),
        }
        if self.finished is not None:
            metadata["polyshare"] = self._outcome(self.finished)
        details: dict[str, Any] = {"builder": {"id": self.builder}, "metadata": metadata}
        if byproducts := self._byproducts():
            details["byproducts"] = byproducts
        return details

    def _outcome(self, finished: Finished) -> dict[str, Any]:
        """Returns polyshare's own metadata: how the run ended, and how the model's files were chosen and checked."""
        outcome: dict[str, Any] = {
            "status": finished.status,
            "exitCode": finished.exit_code,
            "seconds": round(finished.seconds, 3),
            "cpuSeconds": round(finished.cpu_seconds, 3),
            "peakMemory": finished.peak_memory,
        }
        if self.is_searched_for_row_values:
            outcome[SEARCHED_FOR_ROW_VALUES] = True
            outcome[SEARCHED_FOR_TABLES] = True
        if self.spare_checkpoints is not None:
            outcome[SPARE_CHECKPOINTS] = dict(self.spare_checkpoints)
        if self.unrecognised:
            outcome[UNRECOGNISED_FILES] = list(self.unrecognised)
        return outcome

    def _byproducts(self) -> list[dict[str, Any]]:
        """Returns the digests of the log and of the checkpoints, if the run left them."""
        byproducts: list[dict[str, Any]] = []
        if self.log is not None and self.log.is_file():
            with self.log.open("rb") as log:
                digest = hashlib.file_digest(log, "sha256").hexdigest()
            byproducts.append({"name": "log", "digest": {"sha256": digest}})
        if self.checkpoints:
            byproducts.append({"name": "checkpoints", "digest": {"polyshareContentRoot": self.checkpoints}})
        return byproducts


def dependencies_on(inputs: Mapping[str, str]) -> list[dict[str, Any]]:
    """The verified inputs of a run, as resolved dependencies.

    Readers of the result may not be readers of its inputs. So an input is identified by its commitment on the ledger,
    without its files. The training source belongs to the result and is identified by its content root.
    """
    return [
        {"name": name, "digest": {"polyshareContentRoot" if name == "source" else "polyshareCommitment": digest}}
        for name, digest in sorted(inputs.items())
    ]


def checkpoints_of(statement: Mapping[str, Any]) -> str:
    """The content root of the checkpoints that a run left. Empty if its record names none."""
    byproducts = statement.get("predicate", {}).get("runDetails", {}).get("byproducts", ())
    return next((one["digest"]["polyshareContentRoot"] for one in byproducts if one["name"] == "checkpoints"), "")


def comparable(statement: Mapping[str, Any]) -> tuple[dict[str, Any], list[dict[str, Any]]]:
    """The conditions that two comparable runs share (inputs, parameters, machine class, wheels), and the outputs."""
    definition = statement["predicate"]["buildDefinition"]
    internal = definition["internalParameters"]
    conditions = {
        "parameters": definition["externalParameters"]["parameters"],
        "program": definition["externalParameters"]["program"],
        "arguments": definition["externalParameters"].get("arguments", []),
        "seed": definition["externalParameters"].get("seed"),
        "dependencies": definition["resolvedDependencies"],
        "class": internal["class"],
        "wheels": internal["wheels"],
    }
    return conditions, list(statement["subject"])


def _descriptor(entry: Entry) -> dict[str, Any]:
    return {"digest": {"sha256": entry.digest.sha256.hex()}, "annotations": {"size": entry.size}}


def _time(seconds: float) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(seconds))

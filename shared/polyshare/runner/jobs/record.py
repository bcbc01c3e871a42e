"""The run record: an in-toto Statement v1 with a SLSA provenance v1 predicate (slsa.dev/spec/v1.0).

`comparable` extracts the parts that matter for reproducibility.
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
START = "start"  # in the class of a run that nobody can repeat, because its first checkpoints are gone
SANDBOX = "sandbox"  # in the class of a machine without namespaces
CONTRACT = "contract"  # in the class of a run with a source: the revision of the rules by which it ran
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
    gaps: Sequence[str] = ()
    warnings: Sequence[str] = ()  # for the user; not part of the statement
    resumed_from: str = ""  # the origin of the checkpoints that it started with: a model's id, or LOST_ATTEMPT
    checkpoints: str = ""  # the content root of those that it left
    spare_checkpoints: Mapping[str, str] | None = None  # see domain.saved
    unrecognised: Sequence[str] = ()  # likewise
    finished: Finished | None = None
    is_searched_for_row_values: bool = False
    log: Path | None = None

    def begun(self) -> dict[str, Any]:
        """The data from before the run as JSON, for `resume` in another process."""
        lists = {"gaps": list(self.gaps), "wheels": list(map(asdict, self.wheels)), "warnings": list(self.warnings)}
        return {"started": self.started, "sandbox": self.sandbox, "resumed_from": self.resumed_from, **lists}

    def resume(self, begun: Mapping[str, Any]) -> None:
        """Restore the data from `begun`."""
        self.started, self.sandbox, self.gaps = float(begun["started"]), begun["sandbox"], begun["gaps"]
        self.wheels, self.warnings = [Wheel(**one) for one in begun.get("wheels", ())], begun.get("warnings", ())
        self.resumed_from = begun.get("resumed_from", "")

    def statement(self, outputs: Sequence[Entry], *, now: float | None = None) -> dict[str, Any]:
        """The statement about these outputs as JSON. `now` is the end of the run in Unix seconds."""
        dependencies = dependencies_on(self.inputs)
        if "@sha256:" in self.environment:
            name, _, digest = self.environment.partition("@sha256:")
            dependencies.append({"name": name, "digest": {"sha256": digest}})
        internal: dict[str, Any] = {
            "class": dict(self.machine),
            "wheels": [{"name": w.name, "version": w.version, "sha256": w.sha256} for w in self.wheels],
            "limits": self.limits.to_json() if self.limits else {},
            "sandbox": {"name": self.sandbox, "gaps": list(self.gaps)},
        }
        if self.machine_cores:
            internal[MACHINE_CORES] = self.machine_cores
        if self.resumed_from:
            internal["resumedFrom"] = self.resumed_from
        if self.resumed_from == LOST_ATTEMPT:  # `reproduce` calls other bytes no proof then
            internal["class"][START] = f"the checkpoints of {LOST_ATTEMPT}"
        if self.sandbox == PLAIN_PROCESS:  # its paths differ in each run, and can end up in the files
            internal["class"][SANDBOX] = PLAIN_PROCESS
        if self.contract > 1:
            internal["class"][CONTRACT] = str(self.contract)
        external: dict[str, Any] = {"asset": self.asset, "parameters": dict(self.parameters), "program": self.program}
        if self.arguments:
            external["arguments"] = list(self.arguments)
        if self.seed is not None:
            external["seed"] = self.seed
        details: dict[str, Any] = {
            "builder": {"id": self.builder},
            "metadata": {
                "invocationId": f"{self.job}/{self.attempt}",
                "startedOn": _time(self.started),
                "finishedOn": _time(time.time() if now is None else now),
            },
        }
        if self.log is not None and self.log.is_file():
            with self.log.open("rb") as log:
                digest = hashlib.file_digest(log, "sha256").hexdigest()
            details["byproducts"] = [{"name": "log", "digest": {"sha256": digest}}]
        if self.checkpoints:
            left = {"name": "checkpoints", "digest": {"polyshareContentRoot": self.checkpoints}}
            details.setdefault("byproducts", []).append(left)
        if self.finished is not None:
            details["metadata"]["polyshare"] = {
                "status": self.finished.status,
                "exitCode": self.finished.exit_code,
                "seconds": round(self.finished.seconds, 3),
                "cpuSeconds": round(self.finished.cpu_seconds, 3),
                "peakMemory": self.finished.peak_memory,
            }
            if self.is_searched_for_row_values:
                details["metadata"]["polyshare"][SEARCHED_FOR_ROW_VALUES] = True
                details["metadata"]["polyshare"][SEARCHED_FOR_TABLES] = True
            if self.spare_checkpoints is not None:
                details["metadata"]["polyshare"][SPARE_CHECKPOINTS] = dict(self.spare_checkpoints)
            if self.unrecognised:
                details["metadata"]["polyshare"][UNRECOGNISED_FILES] = list(self.unrecognised)
        return {
            "_type": STATEMENT,
            "subject": [{"name": entry.path, **_descriptor(entry)} for entry in outputs],
            "predicateType": PREDICATE,
            "predicate": {
                "buildDefinition": {
                    "buildType": f"urn:polyshare:job:{self.action}:1",
                    "externalParameters": external,
                    "internalParameters": internal,
                    "resolvedDependencies": dependencies,
                },
                "runDetails": details,
            },
        }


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


def class_of(recorded: Mapping[str, str]) -> dict[str, str]:
    """A stored class of any format. Formats 7 and 8 have words before the contract's revision: "revision 4"."""
    found = dict(recorded)
    if CONTRACT in found:
        found[CONTRACT] = found[CONTRACT].rpartition(" ")[2]
    return found

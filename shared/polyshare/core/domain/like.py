"""The rules of `like`: a training that repeats an earlier one with changes.

The registry applies these rules to requests. The client applies them too, because the client signs the complete
request, and runs trials.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job_request import Inferred, TrainingRequest, trained_by
from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.saved import RESUMED
from polyshare.core.domain.values import flat_parameters
from polyshare.errors import Invalid

SIGNATURE = "signature.json"  # among the files of a built-in trainer's model
MAX_SIGNATURE_BYTES = 64 * 1024**2  # it describes each feature
_LIMITS = {"wall_seconds": "seconds", "memory_bytes": "memory", "disk_bytes": "disk", "cpus": "cpus", "gpus": "gpus"}
_CHOICE_OF_TABLE = ("files", "sheet")  # parameters


def training_fields(
    earlier: Mapping[str, Any], chosen: Mapping[str, Any], has_test_folder: Callable[[str], bool]
) -> dict[str, Any]:
    """Returns the fields of api.RegisterModel: the `earlier` fields, replaced by each `chosen` field that isn't None.

    The earlier `inputs` have the dataset too. `has_test_folder` receives the reference of a dataset. Raises Invalid.
    """
    fields = {**earlier, **{name: value for name, value in chosen.items() if value is not None}}
    fields["inputs"] = _inputs(earlier.get("inputs", {}), chosen["dataset"], chosen["inputs"], has_test_folder)
    if "dataset" not in chosen["inputs"]:  # the registry refuses that channel
        fields["dataset"] = fields["inputs"].pop("dataset", None)
    if not fields.get("image"):
        raise Invalid("a training needs an image, such as uv:sklearn")
    fields["parameters"] = earlier.get("parameters", {}) | flat_parameters(chosen["parameters"])
    return fields


def limit_fields(limits: Mapping[str, float]) -> dict[str, int]:
    """The limits of a stored request as fields of api.RegisterModel."""
    return {_LIMITS[name]: int(value) for name, value in limits.items() if name in _LIMITS}


def default_limits(training: TrainingRequest) -> dict[str, int]:
    """Returns the training's limits that nobody chose, as `limit_fields`. A repetition doesn't keep these limits.

    If a stored request doesn't mark the chosen limits, any of its limits may be a choice.
    """
    chosen = training.get("chosen_limits", training["limits"])
    return limit_fields({name: value for name, value in training["limits"].items() if name not in chosen})


def portable_parameters(training: TrainingRequest) -> dict[str, Scalar]:
    """The parameters that every repetition of a training keeps. `EarlierTraining.completed` decides on the others."""
    conditional: set[str] = set(training.get("inferred", ()))
    if _charset_of(training):
        conditional.add("charset")
    return {name: value for name, value in training["parameters"].items() if name not in conditional}


class Parameters(NamedTuple):
    """The parameters of a training, and the names of those that an earlier training inferred."""

    values: dict[str, Any]
    inferred: list[Inferred]


@dataclass(frozen=True, slots=True)
class EarlierTraining:
    """The training that is repeated, with the facts on how it read its data.

    A repetition keeps the character set only for the same files. The target and the task belong to the model, so a
    repetition can keep them for other files too.

    `inputs` has its inputs by role, and None for one that the user can't read. `files_of` returns the content root of
    a dataset, and None for a model or an erased dataset. `signature` returns the model's SIGNATURE, or no bytes.
    """

    request: TrainingRequest
    inputs: Mapping[str, str | None]
    files_of: Callable[[str], str | None]
    signature: Callable[[], bytes]

    def completed(
        self, stated: Mapping[str, Any], dataset: str | None, inputs: Mapping[str, str], *, is_trainer: bool
    ) -> Parameters:
        """Returns the `stated` parameters of a repetition, plus the character set, target and task that it keeps.

        `is_trainer` says whether the repetition runs a built-in trainer.
        """
        data = {role: ref for role, ref in {"dataset": dataset, **inputs}.items() if ref and role != PACKAGES}
        charset = _charset_of(self.request)
        values = dict(stated)
        if charset and "charset" not in stated and self._has_read_files(data, stated):
            values["charset"] = charset
        inferred: dict[Inferred, Scalar] = {}
        if is_trainer and trained_by(self.request) == "trainer":
            inferred = self._kept_inferences(data, stated)
        values.update(inferred.items())
        return Parameters(values, list(inferred))

    def _has_read_files(self, data: Mapping[str, str], stated: Mapping[str, Any]) -> bool:
        """Whether the earlier training has read all the files of a repetition."""
        if self.request["parameters"].get("files") not in (None, stated.get("files")):
            return False
        known = [ref for role, ref in self.inputs.items() if ref and role != PACKAGES]
        roots = {self.files_of(ref) for ref in data.values() if ref not in known} - {None}
        return not roots or roots <= set(map(self.files_of, known))

    def _kept_inferences(self, data: Mapping[str, str], stated: Mapping[str, Any]) -> dict[Inferred, Scalar]:
        """Returns the target and the task that the earlier training inferred, unless the repetition states them.

        For the same table, the model's signature isn't read, because the trainer infers the same values again.
        """
        before = self.request["parameters"]
        found: dict[Inferred, Scalar] = {name: before[name] for name in self.request.get("inferred", ())}
        if not self._is_same_table(data, stated):
            found |= {name: value for name, value in _recorded(self.signature()).items() if name not in before}
        inferred_target = found.get("target")
        if stated.get("target", inferred_target) != before.get("target", inferred_target):
            return {}  # the task belongs to the earlier target
        has_other_estimator = stated.get("estimator") != before.get("estimator")
        if has_other_estimator and found.get("task") == "classification":  # a regressor can learn numbered classes
            del found["task"]
        return {name: value for name, value in found.items() if name not in stated}

    def _is_same_table(self, data: Mapping[str, str], stated: Mapping[str, Any]) -> bool:
        before = self.request["parameters"]
        if any(stated.get(name) != before.get(name) for name in _CHOICE_OF_TABLE):
            return False
        return all(self._is_same_input(role, ref) for role, ref in data.items())

    def _is_same_input(self, role: str, ref: str) -> bool:
        known = self.inputs.get(role)
        if known is None:
            return False
        return ref == known or self.files_of(ref) == self.files_of(known)


def resume_warnings(earlier: Mapping[str, str | None], inputs: Mapping[str, str]) -> list[str]:
    """The warnings for a training that resumes another with other data. Both mappings identify their inputs by role."""
    return [
        f"the input {role!r} differs from that of the resumed training, whose checkpoints have learnt from other data: "
        "to start anew, use --like instead of --resume"
        for role, asset in inputs.items()
        if role not in (PACKAGES, RESUMED) and asset not in earlier.values()
    ]


def _inputs(
    earlier: Mapping[str, str | None],
    dataset: str | None,
    chosen: Mapping[str, str],
    has_test_folder: Callable[[str], bool],
) -> dict[str, str]:
    """A training's inputs by role: the `earlier` ones, unless the user's `dataset` or `chosen` inputs replace them.

    Raises Invalid if the user can't read an input that stays.
    """
    kept = dict(earlier)
    if dataset is not None:
        kept.pop("train", None)
        if "test" in kept and has_test_folder(dataset):
            del kept["test"]
        if replaced := kept.get("dataset"):  # it can supply further channels, such as validation
            kept |= {role: dataset for role, ref in kept.items() if ref == replaced and role != "test"}
        kept["dataset"] = dataset
    elif "train" in chosen:
        replaced = kept.pop("dataset", None)
        has_test_input = "test" in kept or "test" in chosen
        if replaced and not has_test_input and has_test_folder(replaced):
            kept["test"] = replaced
    inputs = {}
    for role, ref in {**kept, **chosen}.items():
        if ref is None and role == PACKAGES:
            raise Invalid(
                "you can't read the packages of the earlier training: ask its owner to share them, or pass your own "
                "with --requirements (over HTTP, as wheels)"
            )
        if ref is None:
            raise Invalid(f"you can't read the input {role} of the earlier training: pass another one in its place")
        inputs[role] = ref
    return inputs


def _charset_of(training: TrainingRequest) -> str | None:
    """The character set of a training's files. A program can use the name `charset` for an alphabet instead."""
    from polyshare.toolkit.reports import is_charset  # late: that module would slow a function's start

    value = training["parameters"].get("charset")
    return str(value) if value is not None and is_charset(str(value)) else None


def _recorded(signature: bytes) -> dict[Inferred, Scalar]:
    """The target and the task in a built-in trainer's signature. Images and arrays have no target."""
    fields = json.loads(signature) if signature else {}
    found: dict[Inferred, Scalar] = {}
    if isinstance(fields.get("target"), str):
        found["target"] = fields["target"]
    if "classes" in fields:
        found["task"] = "regression" if fields["classes"] is None else "classification"
    return found

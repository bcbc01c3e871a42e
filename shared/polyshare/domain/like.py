"""The rules of `like`: a training that repeats an earlier one with changes.

The registry applies them to requests. The client applies them itself, because it signs the complete request, and
runs trials.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from polyshare.domain.channels import PACKAGES
from polyshare.domain.saved import RESUMED
from polyshare.domain.values import flat_parameters
from polyshare.errors import Invalid


def training_fields(
    earlier: Mapping[str, Any], chosen: Mapping[str, Any], has_test_folder: Callable[[str], bool]
) -> dict[str, Any]:
    """The fields of api.RegisterModel: the `earlier` ones, unless `chosen` has others than None. Raises Invalid.

    The earlier `inputs` have the dataset too. `has_test_folder` receives the reference of a dataset.
    """
    fields = {**earlier, **{name: value for name, value in chosen.items() if value is not None}}
    fields["inputs"] = _inputs(earlier.get("inputs", {}), chosen["dataset"], chosen["inputs"], has_test_folder)
    if "dataset" not in chosen["inputs"]:  # the registry refuses that channel
        fields["dataset"] = fields["inputs"].pop("dataset", None)
    if not fields.get("image"):
        raise Invalid("a training needs an image, such as uv:sklearn")
    fields["parameters"] = earlier.get("parameters", {}) | flat_parameters(chosen["parameters"])
    return fields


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

"""The container contract follows SageMaker."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from harness.samples.parcels import write
from polyshare.errors import Invalid
from polyshare.runner.jobs import contract
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared

PARAMETERS = {"epochs": 3, "name": "x", "flag": True, "layers": [1, 2]}


def test_hyperparameters_are_strings_as_in_sagemaker(tmp_path: Path) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    contract.write_config(layout, PARAMETERS, ["train"])
    written = json.loads((layout.config / "hyperparameters.json").read_text())
    assert written == {"epochs": "3", "name": "x", "flag": "true", "layers": "[1, 2]"}
    assert list(json.loads((layout.config / "inputdataconfig.json").read_text())) == ["train"]
    assert json.loads((layout.config / "resourceconfig.json").read_text())["hosts"] == ["algo-1"]


def test_environment_variables_match_the_sagemaker_toolkit() -> None:
    values = contract.environ(PARAMETERS, ["train", "test"], Limits(cpus=2), None, code=False)
    assert values["SM_CHANNEL_TRAIN"] == "/opt/ml/input/data/train"
    assert values["SM_CHANNEL_TEST"] == "/opt/ml/input/data/test"
    assert values["SM_MODEL_DIR"] == "/opt/ml/model"
    assert json.loads(values["SM_HPS"]) == PARAMETERS
    assert values["SM_HP_EPOCHS"] == "3"
    assert values["PYTHONHASHSEED"] == "0"
    assert values["TF_ENABLE_ONEDNN_OPTS"] == "0"
    assert values["ORT_DISABLE_TELEMETRY"] == "1"
    assert {values[f"{name}_NUM_THREADS"] for name in ("OMP", "MKL", "OPENBLAS")} == {"2"}


def test_only_model_output_and_checkpoints_are_writable(tmp_path: Path) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    layout.code.mkdir()
    seen = {mount.inside: mount.writable for mount in contract.mounts(layout, ["train"])}
    assert seen == {
        "/opt/ml/input/config": False,
        "/opt/ml/input/data/train": False,
        "/opt/ml/code": False,
        "/opt/ml/model": True,
        "/opt/ml/output": True,
        "/opt/ml/checkpoints": True,
    }


def test_program_comes_from_source_then_environment_then_image(tmp_path: Path) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    assert contract.command(Prepared("uv:x"), layout, None) == ("python", "/opt/polyshare/programs/train.py", "train")
    assert contract.command(Prepared("oci:x", image="x"), layout, None) == ("train",)
    layout.code.mkdir()
    (layout.code / "fit.py").write_text("")
    assert contract.command(Prepared("uv:x"), layout, "fit.py") == ("python", "/opt/ml/code/fit.py", "train")
    with pytest.raises(Invalid, match=r"no train\.py"):
        contract.command(Prepared("uv:x"), layout, None)


@pytest.mark.parametrize("name", ["../x", "", "a/b", "a b"])
def test_invalid_channel_names_are_refused(tmp_path: Path, name: str) -> None:
    with pytest.raises(Invalid, match="channel"):
        contract.JobFolders(tmp_path).channel(name)


def test_oversized_parameters_are_refused() -> None:
    with pytest.raises(Invalid, match="SM_HPS"):
        contract.environ({"x": "y" * 200_000}, [], Limits(), None, code=False)


def test_image_gets_literal_arguments_instead_of_train(tmp_path: Path) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    layout.code.mkdir()
    invocation = contract.Invocation(revision=3, arguments=["python", "fit.py"])
    run = contract.training(Prepared("oci:x", image="x"), layout, invocation, [], Limits(), tmp_path / "log")
    assert run.command == ("python", "fit.py")


@pytest.mark.parametrize(
    ("revision", "program", "folders"),
    [
        (2, "environ['SM_CHANNEL_VALIDATION']", {"train/validation"}),
        (3, "environ['SM_CHANNEL_VALIDATION']", {"validation"}),
        (3, "open('/opt/ml/input/data/validation/a')", {"validation"}),
        (3, "environ.get('SM_CHANNEL_VALIDATION'); train / 'validation'", {"validation", "train/validation"}),
        (6, "load_dataset(train)", {"validation", "train/validation"}),
        (7, "glob(train + '/**')", {"validation"}),
        (7, "ImageFolder(train); ImageFolder(train / 'validation')", {"validation"}),
    ],
)
def test_folder_validation_becomes_a_channel(tmp_path: Path, revision: int, program: str, folders: set[str]) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    write(layout.code, {"train.py": program})
    write(layout.data, {"train/b": "1", "train/validation/a": "2"})
    invocation = contract.Invocation(revision=revision)
    run = contract.training(Prepared("uv:x"), layout, invocation, ["train"], Limits(), tmp_path / "log")
    assert {str(file.parent.relative_to(layout.data)) for file in layout.data.rglob("a")} == folders
    assert (layout.data / "train/b").exists()
    assert ("SM_CHANNEL_VALIDATION" in run.environ) == ("validation" in folders)


@pytest.mark.parametrize(("validation", "stays"), [("same", False), ("other", True)])
def test_dataset_in_two_channels_supplies_no_file_twice(tmp_path: Path, validation: str, stays: bool) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    write(layout.data, {"train/validation/a": "2", "validation/a": "2"})
    invocation = contract.Invocation(inputs={"dataset": "same", "validation": validation})
    contract.training(Prepared("uv:x"), layout, invocation, ["train", "validation"], Limits(), tmp_path / "log")
    assert (layout.data / "train/validation").exists() == stays

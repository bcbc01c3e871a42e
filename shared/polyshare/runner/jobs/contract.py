"""Builds the run of a training or scoring program: its command, mounts and variables.

They follow SageMaker's container contract, so that existing training images and scripts work. A *channel* is a folder
of inputs below /opt/ml/input/data. Each training records the *revision* of these rules, so that it can be repeated
under the same rules. The *observer* watches a user's program, and describes the models that it saves.

Source: "How Amazon SageMaker AI Provides Training Information" and the variables of the SageMaker Training Toolkit.
As in SageMaker, hyperparameters.json contains strings; SM_HPS and SM_HP_* keep the types.
"""

from __future__ import annotations

import json
import os
import shutil
import sys
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import webencodings

from polyshare.core.domain.channels import ANSWERS, CODE, PACKAGES, TEST
from polyshare.core.domain.manifest import check_path
from polyshare.core.domain.program import DEFAULT_PROGRAM
from polyshare.errors import Invalid
from polyshare.runner.earlier import observers
from polyshare.runner.jobs import validation_channel, working_state
from polyshare.runner.jobs.folders import JobFolders as JobFolders
from polyshare.runner.jobs.launcher import install, plan, repeatable
from polyshare.runner.sandbox import gpus
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import HOME, NO_TELEMETRY, PROGRAMS, Mount, Prepared, Run
from polyshare.runner.sandbox.supervision import scratch

ROOT = "/opt/ml"
MODEL, OUTPUT_DATA, CHECKPOINTS = f"{ROOT}/model", f"{ROOT}/output/data", f"{ROOT}/checkpoints"
GRACE_SECONDS = 30  # between SIGTERM and the kill
_GKE_DRIVER = "/usr/local/nvidia/lib64"
_LAUNCHER = "/opt/polyshare/launcher"
_LAUNCH = (
    f"import runpy, sys; sys.path[:0] = ['/opt/polyshare', '{_LAUNCHER}/library']; "
    "runpy.run_module('launcher', run_name='__main__')"
)
_OBSERVER = tuple(f"polyshare.toolkit.{name}" for name in ("observer", "data", "pickles", "precision"))
_OFFLINE = {  # these libraries would wait for their servers, or ask for a login
    "WANDB_MODE": "offline",
    "WANDB_DATA_DIR": f"{ROOT}/code/wandb",  # for artifacts, which would stay in the home folder
    "NEPTUNE_MODE": "offline",
    "COMET_START_ONLINE": "0",
    "CLEARML_OFFLINE_MODE": "1",
    "MLFLOW_DISABLE_TELEMETRY": "true",
    "HF_HUB_OFFLINE": "1",
}
_LONGEST_VARIABLE = 100_000  # bytes; the limit of Linux is 128 KiB


@dataclass(frozen=True, slots=True)
class Invocation:
    """How a training's request calls its code."""

    parameters: Mapping[str, Any] = field(default_factory=dict)
    program: str | None = None
    revision: int = 1  # see job_request.CONTRACT_REVISION
    arguments: Sequence[str] = ()
    observe: bool = True
    inputs: Mapping[str, str] = field(default_factory=dict)  # by role, a text that identifies the asset
    seed: int | None = None
    registered: plan.RegisteredResult | None = None  # only of a repetition

    @classmethod
    def of(cls, request: Mapping[str, Any]) -> Invocation:
        """From a training's request, or from the same fields of its job's document."""
        return cls(
            request.get("parameters") or {},
            request.get("program"),
            request.get("contract", 1),
            request.get("arguments", ()),
            request.get("observe", True),
            request.get("inputs", {}),
            request.get("seed"),
        )


def training(
    environment: Prepared,
    layout: JobFolders,
    invocation: Invocation,
    channels: list[str],
    limits: Limits,
    log: Path,
    *,
    cores: frozenset[int] = frozenset(),
    devices: tuple[Path, ...] = (),
) -> Run:
    """The run of a job, a trial or a repetition whose inputs are in `layout`. Raises Invalid.

    It sees only `cores`, and the GPUs with these `devices`. A cluster assigns both itself.
    """
    parameters, program = invocation.parameters, invocation.program
    named = [name for name in channels if name != CODE and not (name == PACKAGES and layout.has_lock)]
    _remove_repeated_folders(layout, invocation.inputs)
    if invocation.revision >= 3:
        words = json.dumps([*invocation.arguments, *parameters.values()])
        if validation_channel.supply(layout.data, layout.code, words, invocation.revision):
            named.append(validation_channel.NAME)
    write_config(layout, parameters, named)
    variables = environ(parameters, named, limits, program, code=layout.code.is_dir())
    if invocation.revision >= 4 and layout.code.is_dir() and environment.reference.startswith("uv:"):
        variables |= _OFFLINE
    if invocation.seed is not None:
        variables[repeatable.SEED] = str(invocation.seed)
    if limits.gpus and environment.reference.startswith("uv:"):
        variables["LD_LIBRARY_PATH"] = ":".join(_gpu_library_folders(environment))
    run = Run(environment, command(environment, layout, program), mounts(layout, named), variables, limits, log)
    run = replace(run, grace_seconds=GRACE_SECONDS, cores=cores, appends=True)
    if devices:
        run = gpus.granted(run, devices)
    if environment.reference.startswith("oci:"):
        run = replace(run, command=tuple(invocation.arguments) or run.command)
    elif layout.code.is_dir() and invocation.revision > 1:
        writable = tuple(
            Mount(layout.working, one.inside, writable=True) if one.host == layout.code else one for one in run.mounts
        )
        used = scratch.measure([layout.code], Limits(disk_bytes=sys.maxsize, files=sys.maxsize))
        limits = replace(limits, disk_bytes=limits.disk_bytes + used.size, files=limits.files + used.files)
        return _of_source(replace(run, mounts=writable, limits=limits), layout, invocation)
    return with_packages(run, layout)


def scoring(
    environment: Prepared, layout: JobFolders, program: str, parameters: Mapping[str, Any], limits: Limits, log: Path
) -> Run:
    """The run of a scoring program. It gets the dataset and the model's answers, but no model. Raises Invalid."""
    channels = [TEST, ANSWERS]
    write_config(layout, parameters, channels)
    variables = environ(parameters, channels, limits, program, code=True) | _OFFLINE
    del variables["SM_MODEL_DIR"], variables["POLYSHARE_CHECKPOINT_DIR"]
    found = (
        Mount(layout.config, f"{ROOT}/input/config"),
        *(Mount(layout.channel(name), f"{ROOT}/input/data/{name}") for name in channels),
        Mount(layout.code, f"{ROOT}/code", writable=True),
        Mount(layout.output, f"{ROOT}/output", writable=True),
    )
    return _launched(Run(environment, (), found, variables, limits, log), layout, "scorer", check_path(program))


def with_packages(run: Run, layout: JobFolders, *, last: bool = False) -> Run:
    """A run that first installs the job's packages, if it has any. Raises Invalid for an image.

    With `last`, the packages only fill in the distributions that the environment lacks.
    """
    is_image = run.environment.reference.startswith("oci:")
    if is_image and layout.has_lock:
        raise Invalid(f"an oci: image must contain its packages: use a uv: environment, or leave out {PACKAGES}")
    if is_image or not layout.has_packages:
        return run
    return _launched(run, layout, install.PACKAGES_LAST if last else "python", *run.command[1:])


def unpacking(environment: Prepared, layout: JobFolders, limits: Limits) -> Run:
    """A run that unpacks the job's wheels to the empty folder `layout.unpacked`. None of their code runs."""
    run = Run(environment, (), limits=limits, log=layout.work / "unpack.log", environ={"LANG": "C.UTF-8"})
    return _launched(run, layout, install.UNPACK)


def _gpu_library_folders(environment: Prepared) -> list[str]:
    """The folders of GPU libraries that are outside the linker's default search path."""
    folders = [_GKE_DRIVER]
    if "tensorflow-gpu@" in environment.reference:
        # TensorFlow 2.21 finds all its CUDA wheels except this one, and then ignores every GPU.
        folders.append(f"{environment.site_packages}/nvidia/cusolver/lib")
    return folders


def _remove_repeated_folders(layout: JobFolders, inputs: Mapping[str, str]) -> None:
    """If the dataset is also the input of another channel, remove its folder of that name from the channel train."""
    for role, asset in inputs.items():
        if role not in ("dataset", "test") and asset == inputs.get("dataset"):
            shutil.rmtree(layout.channel("train") / layout.channel(role).name, ignore_errors=True)


def _of_source(run: Run, layout: JobFolders, invocation: Invocation) -> Run:
    program = invocation.program or DEFAULT_PROGRAM
    if invocation.revision == 2:
        return _launched(run, layout, "source", program)
    library = _observer(run.environment, layout, invocation.revision) if invocation.observe else None
    arguments = list(invocation.arguments)
    limits = run.limits
    planned = plan.LaunchPlan(
        program, arguments, library, limits.wall_seconds, limits.memory_bytes, invocation.revision
    )
    planned = replace(planned, registered=invocation.registered)
    if layout.has_state:
        restored = dict.fromkeys(file.original for file in working_state.written(layout))
        planned = replace(planned, restored=list(restored))
    planned.write(layout.work / "launcher" / plan.FILE)
    return _launched(run, layout, "plan", f"{_LAUNCHER}/{plan.FILE}")


def _observer(environment: Prepared, layout: JobFolders, revision: int) -> str:
    """Returns the sandbox's path of the package `polyshare` that has the observer for this revision.

    If the environment's own observer is not the right one, this copies the right one to the launcher. A new training
    gets the current observer in any environment.
    """
    if archived := observers.archived(environment.reference, revision):
        layout.supply_files(archived)
    elif observers.is_outdated(environment.reference, revision):
        for package in _OBSERVER:
            layout.supply(package)
        layout.supply_dependency(webencodings)  # the earliest environments lack it
    else:
        return f"{PROGRAMS}/polyshare"
    return f"{_LAUNCHER}/library/polyshare"


def _launched(run: Run, layout: JobFolders, *arguments: str) -> Run:
    more = [Mount(layout.work / "launcher", _LAUNCHER)]
    if layout.has_packages:
        more.append(Mount(layout.channel(PACKAGES), install.WHEELS))
    if layout.unpacked.is_dir():
        more.append(Mount(layout.unpacked, install.UNPACKED, writable=arguments[0] == install.UNPACK))
    return replace(run, command=("python", "-c", _LAUNCH, *arguments), mounts=(*run.mounts, *more))


def as_texts(parameters: Mapping[str, Any]) -> dict[str, str]:
    """The parameters as hyperparameters.json has them."""
    return {name: _as_text(value) for name, value in parameters.items()}


def write_config(layout: JobFolders, parameters: Mapping[str, Any], channels: list[str]) -> None:
    """Write the three documents of /opt/ml/input/config."""
    documents = {
        "hyperparameters": as_texts(parameters),
        "inputdataconfig": {
            name: {"TrainingInputMode": "File", "S3DistributionType": "FullyReplicated", "RecordWrapperType": "None"}
            for name in channels
        },
        "resourceconfig": {"current_host": "algo-1", "hosts": ["algo-1"], "network_interface_name": "lo"},
    }
    for name, document in documents.items():
        (layout.config / f"{name}.json").write_text(json.dumps(document, sort_keys=True), "utf-8")


def mounts(layout: JobFolders, channels: list[str]) -> tuple[Mount, ...]:
    """The mounts below /opt/ml."""
    found = [Mount(layout.config, f"{ROOT}/input/config")]
    found += [Mount(layout.channel(name), f"{ROOT}/input/data/{name}") for name in channels]
    if layout.code.is_dir():
        found.append(Mount(layout.code, f"{ROOT}/code"))
    writable = {MODEL: layout.model, f"{ROOT}/output": layout.output, CHECKPOINTS: layout.checkpoints}
    return (*found, *(Mount(host, inside, writable=True) for inside, host in writable.items()))


def command(environment: Prepared, layout: JobFolders, program: str | None) -> tuple[str, ...]:
    """The command: an image's entry point with `train`, a program of the source, or the environment's own trainer."""
    if environment.reference.startswith("oci:"):
        return ("train",)
    if not layout.code.is_dir():
        return "python", f"{PROGRAMS}/{DEFAULT_PROGRAM}", "train"
    name = check_path(program or DEFAULT_PROGRAM)
    if not (layout.code / name).is_file():
        raise Invalid(f"the training source has no {name}: add it, or set the program")
    return "python", f"{ROOT}/code/{name}", "train"


def environ(
    parameters: Mapping[str, Any], channels: list[str], limits: Limits, program: str | None, *, code: bool
) -> dict[str, str]:
    """The variables of the contract, and variables that make runs reproducible."""
    threads = str(limits.cpus)
    values = {
        "PATH": "/usr/local/bin:/usr/bin:/bin",
        "HOME": HOME,
        "USER": "job",
        "LANG": "C.UTF-8",
        "TZ": "UTC",
        "PYTHONHASHSEED": "0",
        "PYTHONUNBUFFERED": "1",
        "PYTHONDONTWRITEBYTECODE": "1",
        "OMP_NUM_THREADS": threads,
        "OPENBLAS_NUM_THREADS": threads,
        "MKL_NUM_THREADS": threads,
        "NUMEXPR_NUM_THREADS": threads,
        "TF_ENABLE_ONEDNN_OPTS": "0",
        "TF_DETERMINISTIC_OPS": "1",
        "CUBLAS_WORKSPACE_CONFIG": ":4096:8",
        "TORCH_DISABLE_NATIVE_JIT": "1",  # or PyTorch sends some operations to Triton, which needs a C compiler
        **NO_TELEMETRY,
        "SM_MODEL_DIR": MODEL,
        "SM_INPUT_DIR": f"{ROOT}/input",
        "SM_INPUT_CONFIG_DIR": f"{ROOT}/input/config",
        "SM_OUTPUT_DIR": f"{ROOT}/output",
        "SM_OUTPUT_DATA_DIR": OUTPUT_DATA,
        "POLYSHARE_CHECKPOINT_DIR": CHECKPOINTS,
        "SM_CHANNELS": json.dumps(channels),
        "SM_HOSTS": '["algo-1"]',
        "SM_CURRENT_HOST": "algo-1",
        "SM_NUM_CPUS": threads,
        "SM_NUM_GPUS": str(limits.gpus),
        "SM_HPS": json.dumps(dict(parameters), sort_keys=True),
    }
    values |= {f"SM_CHANNEL_{name.upper()}": f"{ROOT}/input/data/{name}" for name in channels}
    values |= {f"SM_HP_{name.upper()}": _as_text(value) for name, value in parameters.items() if name.isidentifier()}
    if code:
        values |= {"SAGEMAKER_SUBMIT_DIRECTORY": f"{ROOT}/code", "SAGEMAKER_PROGRAM": program or DEFAULT_PROGRAM}
        values["SM_MODULE_DIR"] = f"{ROOT}/code"
    for name, value in values.items():
        if len(os.fsencode(value)) > _LONGEST_VARIABLE or "\0" in value:
            raise Invalid(
                f"the parameters are too long for the variable {name}: move long values to a file of the source"
            )
    return values


def _as_text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value, sort_keys=True)

"""The warnings about a registered training. They follow from its stored request, so every interface has the same."""

from __future__ import annotations

from polyshare.core.domain import wheel_names as wheels
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job_request import TrainingRequest
from polyshare.core.domain.like import resume_warnings
from polyshare.core.domain.saved import RESUMED
from polyshare.errors import Erased, NotFound
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.reading.origin import inputs_by_role
from polyshare.registry.operations.uploads.stored_files import stored_paths
from polyshare.runner.jobs import idle_gpu_warnings

_MAX_REQUIREMENTS_BYTES = 1024 * 1024


def training_warnings(ports: Ports, caller: Caller, model: str) -> list[str]:
    """The warnings for the registrant: about uninstalled requirements, unused GPUs, and resuming with other data."""
    training = _training(ports, model)
    if training is None:
        return []
    added = _own_packages(ports, model, training)
    unmet = _requirements_warnings(ports, caller, model, training, added)
    return [*unmet, *idle_gpu_warnings(training, added), *_resume_warnings(ports, model, training)]


def gpu_warnings(ports: Ports, model: str) -> list[str]:
    """Only the warning about unused GPUs, which any reader of the model may see."""
    training = _training(ports, model)
    if training is None:
        return []
    return idle_gpu_warnings(training, _own_packages(ports, model, training))


def _training(ports: Ports, model: str) -> TrainingRequest | None:
    with ports.catalogue.reading() as connection:
        return get_asset(connection, model).training_request


def _resume_warnings(ports: Ports, model: str, training: TrainingRequest) -> list[str]:
    if RESUMED not in training["inputs"]:
        return []
    with ports.catalogue.reading() as connection:
        resumed = inputs_by_role(connection, get_asset(connection, model))[RESUMED].training_request
    return resume_warnings(resumed["inputs"], training["inputs"]) if resumed else []


def _own_packages(ports: Ports, model: str, training: TrainingRequest) -> dict[str, str]:
    """The versions of the wheels that a training adds to its environment."""
    if PACKAGES not in training["inputs"]:
        return {}
    with ports.catalogue.reading() as connection:
        dataset = inputs_by_role(connection, get_asset(connection, model))[PACKAGES]
    return wheels.versions(stored_paths(ports, dataset.id))


def _requirements_warnings(
    ports: Ports, caller: Caller, model: str, training: TrainingRequest, added: dict[str, str]
) -> list[str]:
    """A warning if the source requires more than its environment and its wheels have."""
    if not training.get("source"):
        return []
    from polyshare.core.domain import requirements  # late: they load the sandbox
    from polyshare.runner.jobs import unmet_warnings

    try:
        data = read_file(ports, caller, model, requirements.FILE, part="source", limit=_MAX_REQUIREMENTS_BYTES)
    except (NotFound, Erased):
        return []
    return unmet_warnings(requirements.lines_of(data), training["environment"], "won't be", added)

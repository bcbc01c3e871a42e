"""The warnings about a registered training. They follow from its stored request, so every interface has the same."""

from __future__ import annotations

import sqlalchemy as sa

from polyshare.catalogue.assets import find_asset, get_asset
from polyshare.catalogue.tables import assets, parents
from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.domain.channels import PACKAGES
from polyshare.domain.job_request import TrainingRequest
from polyshare.errors import Erased, NotFound
from polyshare.jobs import idle_gpus, wheels
from polyshare.operations.reading.fetch_asset import read_file
from polyshare.operations.uploads.stored_files import stored_paths

_MAX_REQUIREMENTS_BYTES = 1024 * 1024


def training_warnings(ports: Ports, caller: Caller, model: str) -> list[str]:
    """The warnings for the registrant: about uninstalled requirements, and about unused GPUs."""
    training = _training(ports, model)
    if training is None:
        return []
    added = _own_packages(ports, model, training)
    return _requirements_warnings(ports, caller, model, training, added) + idle_gpus.warnings(training, added)


def gpu_warnings(ports: Ports, model: str) -> list[str]:
    """Only the warning about unused GPUs, which any reader of the model may see."""
    training = _training(ports, model)
    if training is None:
        return []
    return idle_gpus.warnings(training, _own_packages(ports, model, training))


def _training(ports: Ports, model: str) -> TrainingRequest | None:
    with ports.catalogue.reading() as connection:
        return get_asset(connection, model).training_request


def _own_packages(ports: Ports, model: str, training: TrainingRequest) -> dict[str, str]:
    """The versions of the wheels that a training adds to its environment."""
    if PACKAGES not in training["inputs"]:
        return {}
    packages_input = sa.select(assets).join(parents, parents.c.parent == assets.c.id)
    packages_input = packages_input.where(parents.c.asset == model, parents.c.role == PACKAGES)
    with ports.catalogue.reading() as connection:
        dataset = find_asset(connection, packages_input)
    return wheels.versions(stored_paths(ports, dataset.id)) if dataset else {}


def _requirements_warnings(
    ports: Ports, caller: Caller, model: str, training: TrainingRequest, added: dict[str, str]
) -> list[str]:
    """A warning if the source requires more than its environment and its wheels have."""
    if not training.get("source"):
        return []
    from polyshare.jobs import packages, requirements  # late: they load the sandbox

    try:
        data = read_file(ports, caller, model, requirements.FILE, part="source", limit=_MAX_REQUIREMENTS_BYTES)
    except (NotFound, Erased):
        return []
    return packages.unmet_warnings(requirements.lines_of(data), training["environment"], "won't be", added)

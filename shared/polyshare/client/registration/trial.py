"""Starts a trial, a training on this machine, with the code and the packages that a registration would upload."""

from __future__ import annotations

import shutil
from collections.abc import Sequence
from pathlib import Path

from polyshare.client.packages.resolve import for_gpus
from polyshare.client.registration.package_dataset import build_packages
from polyshare.client.registration.training import TrainingPlan
from polyshare.client.registration.training_packages import replace_packages
from polyshare.core.api import RegisterModel
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.channels import PACKAGES
from polyshare.runner.jobs import describe_here
from polyshare.runner.local import LocalJob, RegistryClient, Trial, run_trial


def start_trial(client: RegistryClient, plan: TrainingPlan, folder: Path | None, progress: Progress) -> Trial:
    """See `Client.trial`."""

    def add_code(job: LocalJob) -> None:
        _add_code(job, plan)
        if plan.requirements is not None:
            is_required = plan.training.requirements is not None
            _add_packages(job, plan.request, plan.requirements, progress, required=is_required)

    return run_trial(client, plan.request, add_code, folder, progress)


def _add_code(job: LocalJob, plan: TrainingPlan) -> None:
    """Copy the files that a registration would upload."""
    for source in plan.sources:
        target = job.layout.code / source.path
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(source.file, target)
    if not plan.sources and plan.earlier is not None:
        job.add_source(plan.earlier)


def _add_packages(job: LocalJob, request: RegisterModel, file: Path, progress: Progress, *, required: bool) -> None:
    def resolve(lines: Sequence[str]) -> None:
        folder = job.layout.work / "packages"
        described = for_gpus(describe_here(request.image), request.gpus)
        if build_packages(lines, described, file.parent, folder, progress):
            folder.rename(job.layout.channel(PACKAGES))

    replace_packages(request, file, resolve, progress, required=required)

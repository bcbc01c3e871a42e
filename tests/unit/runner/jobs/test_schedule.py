"""How jobs share the cores of machines of several sizes."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.runner.jobs.local.schedule import Allocation, JobSlots
from polyshare.runner.jobs.local.spool import SpooledJob


def entry(number: int, action: Action = Action.TRAIN, **requires: int) -> SpooledJob:
    job = Job(str(number), 1, action, "", "", 0, {name: str(value) for name, value in requires.items()})
    return SpooledJob(job, number, Path(f"{number}.json"))


@pytest.mark.parametrize("cores", [2, 4, 16, 64])
def test_every_job_gets_the_requested_cores_for_itself(cores: int) -> None:
    chance, schedule = random.Random(cores), JobSlots(range(cores))
    sizes = [chance.choice([1, 1, 2, chance.randint(1, cores + 2)]) for _ in range(200)]
    waiting = [entry(n, cpus=size, organisation=chance.randrange(3)) for n, size in enumerate(sizes)]
    running: list[Allocation] = []
    while waiting:
        for grant in schedule.admit(waiting):
            assert len(grant.cores) == min(cores, sizes[int(grant.entry.name)])
            assert not any(grant.cores & other.cores for other in running)
            waiting.remove(grant.entry)
            running.append(grant)
        schedule.release(running.pop(chance.randrange(len(running))).entry.name)


@pytest.mark.parametrize(("cores", "expected"), [(1, 1), (2, 1), (4, 2), (16, 8), (64, 8)])
def test_default_cores_follow_the_machine_but_not_its_load(cores: int, expected: int) -> None:
    _, *grants = JobSlots(range(cores)).admit([entry(0), *(entry(n, useful_cpus=8) for n in range(1, 20))])
    assert {len(grant.cores) for grant in grants} == {expected}


def test_small_jobs_pass_a_large_one_only_if_they_do_not_delay_it() -> None:
    schedule, large, small = JobSlots(range(16)), entry(1, cpus=14), [entry(n) for n in range(2, 9)]
    assert [grant.entry.name for grant in schedule.admit([entry(0, cpus=8), large, *small])] == ["0", "2", "3"]
    schedule.release("0")
    assert [grant.entry for grant in schedule.admit([large, *small[2:]])] == [large]


def test_job_avoids_cores_that_other_programs_or_translations_use() -> None:
    _, training = JobSlots(range(5)).admit([entry(0, Action.TRANSLATE), entry(1)], idle=dict.fromkeys((1, 2, 3, 4), 9))
    assert training.cores == {4}


def test_long_jobs_of_one_organisation_hold_up_another_only_briefly() -> None:
    schedule, hog = JobSlots(range(2)), [entry(n, organisation=1) for n in range(4)]
    assert len(schedule.admit(hog)) == 2
    waiting = [*hog[2:], entry(100, organisation=2), entry(101, organisation=2)]
    assert not schedule.admit(waiting, now=129)
    assert [grant.entry.name for grant in schedule.admit(waiting, now=130)] == ["100"]
    del waiting[2]
    assert not schedule.admit(waiting, now=1000)
    schedule.release("0")
    assert not schedule.admit(waiting, now=1000)  # each has one of the two slots now
    schedule.release("100")
    assert [grant.entry.name for grant in schedule.admit(waiting, now=1000)] == ["101"]


def test_jobs_beyond_the_slots_are_bounded_and_share_no_gpu() -> None:
    schedule = JobSlots(range(2), gpus=(Path("gpu"),))
    waiting = [entry(n, organisation=n, gpus=int(n in (0, 2))) for n in range(9)]
    assert [grant.entry.name for grant in schedule.admit(waiting, now=1000)] == ["0", "1", "3", "4"]


def test_a_job_with_cuda_13_waits_for_a_new_gpu_and_others_use_the_old_one() -> None:
    old, new = Path("old"), Path("new")
    schedule = JobSlots(range(8), gpus=(old, new), old_gpus=frozenset({old}))
    waiting = [entry(0, gpus=1, cuda=13), entry(1, gpus=1, cuda=13), entry(2, gpus=1), entry(3)]
    assert {grant.entry.name: grant.gpus for grant in schedule.admit(waiting)} == {"0": (new,), "2": (old,), "3": ()}
    schedule.release("0")
    assert [grant.gpus for grant in schedule.admit([waiting[1]])] == [(new,)]

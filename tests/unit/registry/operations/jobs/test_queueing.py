"""Waiting behind other jobs costs no attempt, and its reason is shown."""

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, ALICE, CAROL, World
from polyshare.core.domain.job import RunnerState, RunState
from polyshare.registry.operations.jobs.attempts import ATTEMPTS, QUEUE_SECONDS
from polyshare.registry.operations.recovery.sweep import sweep
from polyshare.runner.jobs.argo import queues


def submit(world, count, caller=ALICE, **options):
    data = world.dataset(caller=caller, name="data").id
    models = [world.model(data, caller, name="m", translate=False, **options).id for _ in range(count)]
    world.deliver()
    return models


def status(world, model):
    return world.get("query_status", f"/{model}")


def later(world, seconds):
    world.clock.time += seconds
    sweep(world.ports)


def test_a_small_user_passes_a_backlog_that_still_ends(database):
    world = World(settings={"database": database})
    submit(world, 12)
    submit(world, 2, CAROL)
    now = world.clock.now()
    jobs = list(world.runner.queue.values())
    backlog = sorted(queues.priority_of(job, now) for job in jobs[:12])
    small = [queues.priority_of(job, now + 600) for job in jobs[12:]]
    assert len(set(backlog)) == 12
    assert min(small) > backlog[-3]
    assert queues.priority_of(jobs[12], now + 12 * 3600) < backlog[0]


def test_weeks_in_the_queue_cost_no_attempt(world):
    (model,) = submit(world, 1)
    for _ in range(ATTEMPTS + 1):
        later(world, QUEUE_SECONDS + 1)
    (*_, job) = world.runner.queue.values()
    assert job.deadline > world.clock.now() + QUEUE_SECONDS
    for _ in range(ATTEMPTS):
        assert status(world, model).state == "queued"
        world.runner.queue.clear()
        later(world, 61)
    assert "lost this job" in status(world, model).reason


def test_giving_up_a_turn_costs_no_attempt(world):
    (model,) = submit(world, 1)
    world.runner.state = lambda _: RunnerState(RunState.GONE, lacked_room=True)
    for _ in range(ATTEMPTS + 1):
        later(world, 61)
    assert (status(world, model).state, status(world, model).attempt) == ("queued", ATTEMPTS + 2)


def test_a_slow_submission_is_not_lost(world):
    (model,) = submit(world, 1)
    world.runner.queue.clear()
    later(world, 30)
    assert status(world, model).attempt == 1


def test_status_and_queue_say_why_a_job_waits(world):
    (model,) = submit(world, 1)
    submit(world, 1, CAROL)
    world.runner.state = lambda _: RunnerState(RunState.QUEUED, "for the queue 'gpus.a100'")
    later(world, 6)
    assert status(world, model).log_tail == "waiting: for the queue 'gpus.a100'\n"
    reasons = {job.asset: job.waits_for for job in world.get("query_status", "/", ADMIN).jobs}
    assert reasons == {model: "for the queue 'gpus.a100'", None: "for its turn"}


def test_on_a_cluster_trainings_with_gpus_have_places_of_their_own(database):
    world = World(settings={"database": database, "runner": "argo", "job_maxima": {"gpus": 1}})
    with_gpus = submit(world, 2, gpus=1)
    (plain,) = submit(world, 1)
    assert sorted(status(world, model).position for model in with_gpus) == [1, 2]
    assert status(world, plain).position == 1


def test_a_job_whose_pod_cannot_start_shows_why(world):
    (model,) = submit(world, 1)
    world.runner.state = lambda _: RunnerState(RunState.RUNNING, "no node can take it")
    later(world, 6)
    assert status(world, model).log_tail == "waiting: no node can take it\n"


@pytest.mark.parametrize(
    ("options", "of_training", "of_translation"),
    [
        ({}, ["main"], ["converter", "native", "gate"]),
        ({"source": {"train.py": b""}}, [], ["converter", "native", "gate", "answers"]),
    ],
)
def test_the_runner_learns_which_runs_are_our_own(world, options, of_training, of_translation):
    world.model(world.dataset().id, image="uv:sklearn", parameters={"framework": "sklearn"}, **options)
    for roles in (of_training, of_translation):
        world.deliver()
        (job,) = world.runner.queue.values()
        assert list(job.own_runs) == roles
        world.runner.run_next()


@pytest.mark.parametrize(("has_uploaded", "attempt"), [(True, 2), (False, 1)])
def test_only_an_attempt_that_has_not_uploaded_its_checkpoints_waits_for_its_volume(world, has_uploaded, attempt):
    (model,) = submit(world, 1)
    job = ManualJob(world)
    if has_uploaded:
        job._post("checkpoints", attempt=1, files=job._upload({"saved/checkpoints/step": b"7"}))
    world.runner.state = lambda _: RunnerState(RunState.RUNNING)
    world.runner.rescue = lambda _: "no node can mount it"
    later(world, 61)
    assert status(world, model).attempt == attempt

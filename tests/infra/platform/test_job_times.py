"""The times and pods of short jobs, for docs/performance.md. A first run of each task only pulls the images."""

import time

import pytest

from harness.cluster.world import get
from harness.paths import ROOT
from tests.infra.platform.deployment import JOBS

TRAIN = "model", "add", "--dataset", "acme/timed", "--image", "uv:sklearn", "--follow"
FOREST = *TRAIN, "--name", "timed-forest", "--param", "estimator=random_forest"
PROGRAM = *TRAIN, "--source", str(ROOT / "examples/scikit_learn"), "--", "/opt/ml/input/data/train/digits.csv"
REPEATS = 3


@pytest.fixture(scope="module")
def dataset(user):
    user.verified(user.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "timed")["id"])


def pods_so_far():
    events = get("-n", JOBS, "events", "--field-selector=reason=Scheduled")["items"]
    return {event["involvedObject"]["name"] for event in events}


def measure(user, figures, what, commands):
    """Returns the most pods that a command has started."""
    seconds, pods = [], []
    for command in commands:
        before, started = pods_so_far(), time.monotonic()
        user.polyshare(*command, timeout=900)
        seconds.append(f"{time.monotonic() - started:.1f}")
        pods.append(len(pods_so_far() - before))
        time.sleep(10)  # for the cluster to clean up
    figures.add(f"{what}, s; pods", f"{', '.join(seconds[1:])}; {max(pods)}")
    return max(pods)


def held_out(user, number):
    """Rows that differ each time, because an evaluation is not repeated."""
    lines = (ROOT / "examples/digits/test/digits.csv").read_text().splitlines(keepends=True)
    path = user.home / f"held-out-{number}.csv"
    path.write_text("".join(lines[: -1 - number]))
    dataset = user.json("dataset", "add", str(path))["id"]
    user.verified(dataset)
    return dataset


def test_a_forest_is_trained_translated_and_evaluated_in_one_pod_each(user, dataset, figures):
    trainings = [(*FOREST, "--param", f"seed={seed}") for seed in range(1 + REPEATS)]
    trained = measure(user, figures, "a built-in forest and its translation", trainings)
    datasets = [held_out(user, number) for number in range(1 + REPEATS)]
    evaluations = [("evaluate", "acme/timed-forest", "--dataset", one, "--wait") for one in datasets]
    evaluated = measure(user, figures, "an evaluation", evaluations)
    assert (trained, evaluated) == (2, 1)


def test_a_program_gets_a_closed_pod(user, dataset, figures):
    assert measure(user, figures, "a scikit-learn program and its translation", [PROGRAM] * (1 + REPEATS)) == 5

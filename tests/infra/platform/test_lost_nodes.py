"""A training keeps its checkpoints when it is cancelled, and when its node is drained, dies or evicts it."""

import json
import os
import subprocess
import time
from contextlib import ExitStack

import pytest

from harness.cluster.world import get, gpus, kubectl, wait
from tests.infra.platform.deployment import JOBS
from tests.infra.platform.node import GPU_LABEL, SMALL_GPU

SPARE, KUBELET = os.environ.get("POLYSHARE_TEST_SPARE_NODE"), os.environ.get("POLYSHARE_TEST_KUBELET")
needs_spare_node = pytest.mark.skipif(
    not (SPARE and KUBELET), reason="no spare node: see tests/infra/platform/conftest.py"
)


@pytest.fixture
def train(user, image):
    """Starts a training that saves a checkpoint and waits, and returns it then. With a checkpoint, it ends at once."""
    (user.home / "steps.csv").write_text("1,2\n")
    dataset = user.json("dataset", "add", "steps.csv")["id"]

    def started(*options):
        command = "model", "add", "--dataset", dataset, "--image", image, "--no-translate"
        model = user.json(*command, "--param", 'mode="checkpoint"', "--param", "seconds=3000", *options)["id"]
        wait(lambda: "epoch at" in user.status(model)["log_tail"], 400, lambda: str(user.status(model)))
        return model

    return started


def check_resumed(user, model, origin):
    user.finished(model, "trained")
    assert json.loads((user.home / f"fetched-{model}/model.json").read_bytes())["checkpoint"] == "7"
    assert origin in json.dumps(user.verified(model)["result"])


def offer_gpu(undone, node):
    kubectl("label", "--overwrite", "node", node, f"{GPU_LABEL}=true")
    undone.callback(kubectl, "label", "node", node, f"{GPU_LABEL}-")
    undone.enter_context(gpus(1, node))


def test_no_budget_or_pod_prevents_a_drain(deployment):
    """The API server judges each eviction, but carries out none."""
    options = "--dry-run=server", "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=60s"
    judged = kubectl("drain", deployment.node.name, *options)
    assert all(name in judged for name in ("activator", "eventing-webhook", "validator-0", "postgres-0"))


def test_a_cancelled_training_is_resumed(user, train):
    model = train()
    user.polyshare("cancel", model)
    user.until(model, "failed")
    wait(lambda: user.status(model).get("result_anchored"), 120)
    check_resumed(user, user.json("model", "add", "--resume", model, "--no-translate")["id"], model)


@needs_spare_node
def test_a_drained_training_uploads_its_checkpoints_at_once(user, deployment, train, figures):
    with ExitStack() as undone:
        undone.enter_context(deployment.node.volumes_of(SPARE, is_shared=False))
        offer_gpu(undone, SPARE)
        model = train(*SMALL_GPU, "--gpu-type", "labelled")
        undone.callback(kubectl, "uncordon", SPARE)
        kubectl("drain", SPARE, "--ignore-daemonsets", "--delete-emptydir-data")
        wait(lambda: user.status(model)["attempt"] == 2, 400)  # no other node could have mounted the volume
        kubectl("uncordon", SPARE)
        back = time.monotonic()
        check_resumed(user, model, "a lost attempt")
    figures.add("a drained node is back, until its training has resumed and ended, s", f"{time.monotonic() - back:.0f}")


@needs_spare_node
def test_a_training_leaves_a_dead_node_with_its_checkpoints(user, deployment, train, figures):
    with ExitStack() as undone:
        undone.enter_context(deployment.node.volumes_of(SPARE, is_shared=True))
        offer_gpu(undone, SPARE)
        model = train(*SMALL_GPU, "--gpu-type", "labelled")
        running = get("-n", JOBS, "pods", "--field-selector=status.phase=Running")["items"]
        assert {pod["spec"]["nodeName"] for pod in running} == {SPARE}, "the steps die with the run"
        undone.callback(subprocess.run, [KUBELET, "start"], check=True, timeout=120)
        subprocess.run([KUBELET, "stop"], check=True, timeout=120)
        lost = time.monotonic()
        wait(lambda: user.status(model).get("attempt") == 2, 1200, lambda: str(user.status(model)))
        figures.add("a node dies, until the next attempt has the checkpoints, s", f"{time.monotonic() - lost:.0f}")
        offer_gpu(undone, deployment.node.name)
        check_resumed(user, model, "a lost attempt")


@needs_spare_node
def test_a_training_that_the_kubelet_evicts_keeps_its_checkpoints(user, deployment, train, figures):
    with ExitStack() as undone:
        undone.enter_context(deployment.node.volumes_of(SPARE, is_shared=True))
        offer_gpu(undone, SPARE)
        model = train(*SMALL_GPU, "--gpu-type", "labelled")
        undone.callback(subprocess.run, [KUBELET, "start"], check=True, timeout=120)
        subprocess.run([KUBELET, "starve"], check=True, timeout=120)
        starved = time.monotonic()
        wait(lambda: user.status(model).get("attempt") == 2, 900, lambda: str(user.status(model)))
        figures.add(
            "a kubelet evicts, until the next attempt has the checkpoints, s", f"{time.monotonic() - starved:.0f}"
        )
        evicted = get("-n", JOBS, "events", "--field-selector=reason=Evicted")["items"]
        assert any("-run-" in event["involvedObject"]["name"] for event in evicted)
        offer_gpu(undone, deployment.node.name)
        check_resumed(user, model, "a lost attempt")

"""Cells in real pods: hostile programs, limits, and the closed pods that take over."""

import json
import time

import pytest

from harness.attackers.cell_attacks import ATTACKS
from harness.attackers.sandbox_attacks import LIMITS, Ended, check
from harness.cluster.cells import for_cells
from harness.cluster.environments import push
from harness.cluster.world import get, kubectl, wait
from harness.paths import ROOT
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.runner.jobs.argo.runner import ArgoRunner
from polyshare.runner.sandbox.definitions import translator_of

pytestmark = pytest.mark.timeout(1200)

BARE = "uv:bare@sha256:" + "0" * 64
TOKEN = "token-of-the-attacked-job"


def change_cells(cluster, template, path, change):
    """Until the next `cluster.apply`."""
    found = get("-n", cluster.namespace, "workflowtemplate", template)
    steps = found["spec"]["templates"]
    at = next(at for at, step in enumerate(steps) if step["name"] == "cells")
    patch = [{"op": "replace", "path": f"/spec/templates/{at}/{path}", "value": change(steps[at][path])}]
    kubectl("-n", cluster.namespace, "patch", "workflowtemplate", template, "--type=json", "-p", json.dumps(patch))


def cells_pod(cluster, job):
    pods = cluster.get("pods", "-l", f"polyshare.job={job},polyshare.runs=cells")
    return pods[0] if pods else None


@pytest.fixture(scope="module")
def attacked(cluster):
    """The results of all attacks, from a translation's pod whose main container sends them to a cell."""
    python = {"/usr/local/bin/python": "/usr/bin/python3"}
    cluster.registry.push(f"{cluster.images}bare:{'0' * 32}", cluster.base, python)
    targets = {"port": "1", "abstract": "none", "secret": "/run/polyshare/job", "token": TOKEN}
    command = ["python", "-m", "harness.attackers.cell_attacks", json.dumps(targets)]
    change_cells(cluster, "polyshare-translate", "container", lambda container: container | {"command": command})
    runner = ArgoRunner(KubernetesApi.of_kubeconfig(cluster.namespace))
    job = Job("attacked", 1, Action.TRANSLATE, "http://127.0.0.1:1", TOKEN, time.time() + 1000)
    try:
        runner.submit(for_cells(job, BARE, BARE, limits=LIMITS))
        name = wait(lambda: cells_pod(cluster, job.id))["metadata"]["name"]
        wait(lambda: cells_pod(cluster, job.id)["status"]["phase"] in ("Succeeded", "Failed"), 900)
        log = kubectl("-n", cluster.namespace, "logs", name)
        assert cells_pod(cluster, job.id)["status"]["phase"] == "Succeeded", log
    finally:
        runner.cancel(job.id)
        cluster.apply()
    lines = [json.loads(line) for line in log.splitlines() if line.startswith("{")]
    return {name: Ended(**ended) for line in lines for name, ended in line.items()}


@pytest.mark.parametrize("name", ATTACKS)
def test_an_attack_is_contained(name, attacked):
    check(ATTACKS[name], attacked[name])


@pytest.fixture(scope="module")
def train(cluster, cluster_stack):
    """Starts a built-in trainer that takes some seconds. Returns its model and its job."""
    push(cluster, "sklearn")
    rows = "".join(f"{i},{i * i % 4999},{i * 31 % 7}\n" for i in range(5000))
    (cluster_stack.home / "noise.csv").write_text("a,b,kind\n" + rows)
    dataset = cluster_stack.json("dataset", "add", "noise.csv")["id"]

    def started(*options, trees=10):
        forest = "--param", "estimator=random_forest", "--param", f"n_estimators={trees}", "--no-translate"
        model = cluster_stack.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn", *forest, *options)
        return model["id"], cluster_stack.job_of(model["id"])

    return started


def sandbox_of(cluster_stack, model, state="trained"):
    status = cluster_stack.until(model, state, "failed", seconds=900)
    assert status["state"] == state, status
    wait(lambda: cluster_stack.status(model).get("finished"))
    cluster_stack.polyshare("fetch", model, "-o", model)
    document = (cluster_stack.home / model / "polyshare.json").read_text()
    return next(name for name in ("kubernetes cell", "kubernetes job") if name in document)


def test_a_small_training_is_one_pod_without_a_claim_or_a_token(cluster, cluster_stack, train):
    model, job = train()
    pod = wait(lambda: cells_pod(cluster, job))["spec"]
    containers = [*pod["initContainers"], *pod["containers"]]
    mounts = {one["name"]: [mount["mountPath"] for mount in one["volumeMounts"]] for one in containers}
    assert {name for name, paths in mounts.items() if "serviceaccount" in str(paths)} == {"init", "wait"}
    assert not cluster.get("persistentvolumeclaims", "-l", f"polyshare.job={job}")
    assert sandbox_of(cluster_stack, model) == "kubernetes cell"
    wait(lambda: not cluster.get("workflows,pods,secrets", "-l", f"polyshare.job={job}"))


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        (("--memory", "150M"), "used all of its memory; the limit is"),
        (("--time", "5s"), "longer than its limit of 5 s"),
        (("--disk", "64M"), "with a higher --disk"),
    ],
)
def test_a_limit_has_its_message(cluster_stack, train, options, reason):
    model, _ = train(*options, trees=1200 if "--disk" in options else 2000)
    assert reason in cluster_stack.until(model, "trained", "failed")["reason"]


def test_closed_pods_take_over_from_an_evicted_pod(cluster, cluster_stack, train):
    model, job = train(trees=150)
    cluster_stack.until(model, "running")
    kubectl("-n", cluster.namespace, "delete", "pod", cells_pod(cluster, job)["metadata"]["name"], "--wait=false")
    assert sandbox_of(cluster_stack, model) == "kubernetes job"
    assert cluster_stack.status(model)["attempt"] == 1


def test_closed_pods_take_over_from_cells_that_cannot_close_themselves(cluster, cluster_stack, train):
    change_cells(cluster, "polyshare-train", "podSpecPatch", lambda patch: patch + "shareProcessNamespace: true\n")
    try:
        assert sandbox_of(cluster_stack, train()[0]) == "kubernetes job"
    finally:
        cluster.apply()


def test_cells_that_fit_no_node_end_with_the_advice_of_closed_pods(cluster_stack, train):
    model, _ = train("--memory", "900G")
    wait(lambda: "Insufficient memory" in cluster_stack.status(model)["log_tail"], 120)
    assert "Try a --memory below" in cluster_stack.until(model, "failed", seconds=500)["reason"]


@pytest.mark.timeout(3600)
@pytest.mark.parametrize("framework", ["sklearn", "boosting", "torch", "tensorflow", "jax"])
def test_a_model_of_each_framework_is_trained_and_translated(cluster, cluster_stack, framework):
    for name in (framework, translator_of(framework), "gate"):
        push(cluster, name)
    dataset = cluster_stack.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    model = cluster_stack.json("model", "add", "--dataset", dataset, "--image", f"uv:{framework}")["id"]
    assert sandbox_of(cluster_stack, model) == "kubernetes cell"
    translation = cluster_stack.json("translate", model)["id"]
    assert sandbox_of(cluster_stack, translation, "translated") == "kubernetes cell"

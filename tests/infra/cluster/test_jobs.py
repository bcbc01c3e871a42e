"""Jobs on a real cluster, started with user commands and checked by their states and files."""

from __future__ import annotations

import json
from typing import Any

import pytest

from harness.cluster.world import Cluster, ClusterStack, gpus, kubectl, wait
from harness.paths import HARNESS

TRAINER = HARNESS / "cluster" / "trainer.py"

pytestmark = pytest.mark.timeout(900)  # a test can wait for several workflows


@pytest.fixture(scope="module")
def image(cluster: Cluster) -> str:
    """A third-party training image: `train` is on its PATH, it has no entry point, and it runs as root."""
    config = {"Env": ["PATH=/opt/program:/usr/local/bin:/usr/bin:/bin"], "WorkingDir": "/opt/program", "User": "root"}
    files = {"/opt/program/train": TRAINER.read_bytes()}
    cluster.registry.push(f"{cluster.images}trainer:1", cluster.base, files, config)
    return f"oci:{cluster.registry.host}/{cluster.images}trainer:1"


@pytest.fixture(scope="module")
def dataset(cluster_stack: ClusterStack) -> str:
    folder = cluster_stack.home / "numbers"
    (folder / "train").mkdir(parents=True)
    (folder / "train" / "a.csv").write_text("1,2\n3,4\n5,6\n")
    return str(cluster_stack.json("dataset", "add", str(folder), "--name", "numbers")["id"])


def train(cluster_stack: ClusterStack, image: str, dataset: str, *more: str, **parameters: Any) -> str:
    options = [part for name, value in parameters.items() for part in ("--param", f"{name}={json.dumps(value)}")]
    command = ("model", "add", "--dataset", dataset, "--image", image, "--no-translate", *options, *more)
    return str(cluster_stack.json(*command)["id"])


def fetched(cluster_stack: ClusterStack, asset: str) -> dict[str, bytes]:
    folder = cluster_stack.home / f"fetched-{asset}"
    cluster_stack.polyshare("fetch", asset, "-o", str(folder))
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_third_party_training_image_runs_unchanged(cluster_stack: ClusterStack, image: str, dataset: str) -> None:
    model = train(cluster_stack, image, dataset, depth=3)
    status = cluster_stack.until(model, "trained", "failed")
    assert status["state"] == "trained", status["reason"]
    files = fetched(cluster_stack, model)
    assert json.loads(files["model.json"]) == {"rows": 3, "depth": 3, "hps": {"depth": 3}}
    assert "mode  on algo-1" in status["log_tail"]
    run = json.loads(files["polyshare.json"])["result"]["run"]["predicate"]
    assert run["runDetails"]["builder"]["id"] == "urn:polyshare:runner:argo:1"
    used = {item["name"]: item["digest"] for item in run["buildDefinition"]["resolvedDependencies"]}
    assert used[image.rpartition(":")[0]]["sha256"], "the registry gave the digest of its tag"
    cluster_stack.polyshare("verify", str(cluster_stack.home / f"fetched-{model}"))


def test_a_run_has_no_network_and_no_privileges(
    cluster: Cluster, cluster_stack: ClusterStack, image: str, dataset: str
) -> None:
    ports = cluster_stack.state["ports"]
    service = json.loads(kubectl("get", "service", "kubernetes", "-o", "json"))["spec"]["clusterIP"]
    targets = [f"{service}:443", f"{cluster_stack.address}:6443", cluster.registry.host]
    targets += [f"{cluster_stack.address}:{ports[name]}" for name in ("functions", "weed_s3")]
    model = train(cluster_stack, image, dataset, mode="probe", targets=" ".join(targets))
    assert cluster_stack.until(model, "trained", "failed")["state"] == "trained"
    seen = json.loads(fetched(cluster_stack, model)["probe.json"])
    assert seen["reached"] == []
    assert seen["written"] == []
    assert seen["secrets"] == []
    assert seen["job"] is False, "the folders of the other steps are not mounted"
    assert seen["opt_ml"] == ["checkpoints", "input", "model", "output"]
    assert (seen["uid"], seen["capabilities"], seen["no_new_privs"], seen["seccomp"]) == (65532, "0" * 16, "1", "2")
    ours = {name for name in seen["environ"] if "TOKEN" in name or "POLYSHARE" in name}
    assert ours == {"POLYSHARE_CHECKPOINT_DIR", "POLYSHARE_SEED"}


@pytest.mark.parametrize(
    ("parameters", "options", "reason"),
    [
        ({"mode": "root"}, (), "this image must run as root"),
        ({"mode": "fail"}, (), "the labels are all the same"),
        ({"mode": "memory"}, ("--memory", "200M"), "used all of its memory; the limit is"),
        ({"seconds": 300}, ("--time", "5s"), "longer than its limit of 5 s"),
    ],
)
def test_failed_training_has_a_reason(
    cluster_stack: ClusterStack,
    image: str,
    dataset: str,
    parameters: dict[str, Any],
    options: tuple[str, ...],
    reason: str,
) -> None:
    model = train(cluster_stack, image, dataset, *options, **parameters)
    status = cluster_stack.until(model, "trained", "failed")
    assert reason in status["reason"]
    assert ("Runs are never root" in status["reason"]) is (parameters.get("mode") == "root")


def test_job_without_its_image_reports_it_and_fails(
    cluster: Cluster, cluster_stack: ClusterStack, dataset: str
) -> None:
    cluster.apply(patience="15")
    model = train(cluster_stack, f"oci:{cluster.registry.host}/{cluster.images}nowhere@sha256:{'0' * 64}", dataset)
    wait(lambda: "can't be pulled" in (cluster_stack.status(model).get("log_tail") or ""))
    assert f"{cluster.images}nowhere" in cluster_stack.until(model, "failed")["reason"]
    cluster.apply()


def test_jobs_take_turns_with_the_only_gpu(cluster_stack: ClusterStack, image: str, dataset: str) -> None:
    with gpus(1):
        small = "--cpus", "1", "--memory", "1G"  # the defaults of two jobs would not fit a test cluster
        too_many = train(cluster_stack, image, dataset, *small, "--gpus", "2")
        first = train(cluster_stack, image, dataset, *small, "--gpus", "1", seconds=3000)
        wait(lambda: "epoch at" in cluster_stack.status(first)["log_tail"], 300)
        second = train(cluster_stack, image, dataset, *small, "--gpus", "1")
        wait(lambda: "Insufficient nvidia.com/gpu" in cluster_stack.status(second)["log_tail"], 300)
        assert cluster_stack.status(second)["position"], "it waits in the queue"
        cluster_stack.polyshare("cancel", first)
        assert cluster_stack.until(second, "trained", "failed")["state"] == "trained"
        assert cluster_stack.status(first)["reason"].startswith("cancelled by")
        status = cluster_stack.until(too_many, "failed", "trained")
        assert "no node can take it" in status["reason"]
        assert "nvidia.com/gpu" in status["reason"]


def test_training_reads_several_inputs(cluster_stack: ClusterStack, image: str, dataset: str) -> None:
    base = train(cluster_stack, image, dataset)
    cluster_stack.until(base, "trained")
    inputs = ("--input", f"train={dataset}", "--input", f"base={base}")
    command = ("model", "add", *inputs, "--image", image, "--no-translate", "--param", 'mode="probe"')
    model = str(cluster_stack.json(*command)["id"])
    assert cluster_stack.until(model, "trained", "failed")["state"] == "trained"
    assert json.loads(fetched(cluster_stack, model)["probe.json"])["channels"] == ["train", "base"]


@pytest.mark.parametrize("what", ["evicted", "deleted", "cancelled"])
def test_run_ended_by_the_cluster_is_repeated(
    cluster: Cluster, cluster_stack: ClusterStack, image: str, dataset: str, what: str
) -> None:
    model = train(cluster_stack, image, dataset, seconds=12)
    job = cluster_stack.job_of(model)
    pod = wait(lambda: cluster.run_of(job), 120)
    if what == "evicted":
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        path = f"/api/v1/namespaces/{cluster.namespace}/pods/{pod}/eviction"
        kubectl("create", "--raw", path, "-f", "-", stdin=json.dumps(eviction))
    elif what == "deleted":
        kubectl("-n", cluster.namespace, "delete", "pod", pod, "--wait=false")
    else:
        kubectl("-n", cluster.namespace, "delete", "workflow", f"{job}-1", "--wait=false")
    status = cluster_stack.until(model, "trained", "failed", seconds=400)
    assert status["state"] == "trained", status["reason"]
    assert "attempt 2" in json.dumps(status["stages"])
    names = {item["metadata"]["name"] for item in cluster.get("workflows", "-l", f"polyshare.job={job}")}
    assert names <= {f"{job}-2"}, "the first attempt was deleted"


def test_a_job_leaves_no_token_behind(cluster: Cluster, cluster_stack: ClusterStack, image: str, dataset: str) -> None:
    model = train(cluster_stack, image, dataset)
    job = cluster_stack.job_of(model)
    cluster_stack.until(model, "trained")
    wait(lambda: not cluster.get("secrets,jobs", "-l", f"polyshare.job={job}"))
    wait(lambda: not [item for item in cluster.get("persistentvolumeclaims") if job in item["metadata"]["name"]])


def test_files_in_the_inbox_become_a_dataset(cluster_stack: ClusterStack) -> None:
    from harness.machines.machine import s3
    from polyshare.core.api import InboxCredentials

    key = InboxCredentials(**cluster_stack.json("inbox", "credentials"))
    client = s3(key)
    for name, data in (("a.csv", b"1,2\n"), ("dataset.json", b"{}")):
        client.put_object(Bucket=key.bucket, Key=f"{key.prefix}dropped/{name}", Body=data)
    wait(lambda: cluster_stack.status("local/dropped").get("state") == "registered", 120)


def test_a_model_is_trained_and_translated_in_the_images_of_its_environments(
    cluster: Cluster, cluster_stack: ClusterStack
) -> None:
    from harness.cluster.environments import push

    for name in ("sklearn", "translator-sklearn", "gate"):
        push(cluster, name)
    folder = cluster_stack.home / "points"
    folder.mkdir()
    rows = "".join(f"{i},{i * i % 7},{i % 2}\n" for i in range(200))
    (folder / "points.csv").write_text("a,b,kind\n" + rows)
    dataset = cluster_stack.json("dataset", "add", str(folder))["id"]
    model = str(cluster_stack.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn")["id"])
    assert cluster_stack.until(model, "trained", "failed")["state"] == "trained"
    translation = str(cluster_stack.json("translate", model)["id"])
    status = cluster_stack.until(translation, "translated", "failed", seconds=400)
    assert status["state"] == "translated", status["reason"]
    assert fetched(cluster_stack, translation).keys() >= {"model.onnx", "certificate.json"}

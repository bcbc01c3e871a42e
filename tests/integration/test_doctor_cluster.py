"""`doctor --cluster` on recorded responses of a real cluster: it reports each problem with its cause and fix."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from harness.cluster import cluster_api
from polyshare.cli import main
from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.errors import Unavailable
from polyshare.registry.web import FUNCTIONS
from polyshare.stack.doctor.cluster_processors import compare_with_this_machine
from polyshare.stack.doctor.diagnosis import examine_cluster

NAMESPACE = "fn-doctor"
SERVING, EVENTING = f"/apis/serving.knative.dev/v1/namespaces/{NAMESPACE}", "/apis/eventing.knative.dev/v1"
ARGO = f"/apis/argoproj.io/v1alpha1/namespaces/{NAMESPACE}/workflowtemplates"
STATE = ("database", "buckets", "ledger")  # not included in the recorded responses
Change = Callable[[dict[str, Any]], None]
Examine = Callable[..., dict[str, Finding]]


@pytest.fixture
def examine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Examine:
    def examined(change: Change = lambda answers: None, recorded: str = "whole") -> dict[str, Finding]:
        answers = cluster_api.read(recorded)
        change(answers)
        with cluster_api.api_server(answers, tmp_path) as kubeconfig:
            monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
            findings = findings_of(lambda: KubernetesApi.of_kubeconfig(NAMESPACE))
        return {finding.what: finding for finding in findings if not finding.what.startswith((*STATE, "bucket"))}

    return examined


def findings_of(connect: Callable[[], KubernetesApi]) -> list[Finding]:
    return examine_cluster(connect, probe_image="busybox", end_to_end=False, say=print).findings


def wrong(found: dict[str, Finding]) -> dict[str, Finding]:
    assert all(finding.advice for finding in found.values() if not finding.well), found
    return {what: finding for what, finding in found.items() if not finding.well}


def named(answers: dict[str, Any], path: str, name: str) -> Any:
    return next(item for item in answers[path]["items"] if item["metadata"]["name"] == name)


def without(path: str, name: str) -> Change:
    def change(answers: dict[str, Any]) -> None:
        answers[path]["items"].remove(named(answers, path, name))

    return change


def test_a_healthy_platform_has_no_problems(examine: Examine) -> None:
    found = examine()
    assert wrong(found) == {}
    assert {f"function {name}" for name in FUNCTIONS} <= found.keys()
    assert "trigger polyshare.asset.registered → anchor" in found
    assert {
        "timer of sweep",
        "workflow template polyshare-train",
        "Argo Workflows: workflow-controller",
    } <= found.keys()


def test_an_account_with_the_rights_of_the_last_release_finds_no_problem(examine: Examine) -> None:
    refused = ("/api/v1/nodes", f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies/steps")
    found = examine(lambda answers: answers.update(dict.fromkeys(refused, 403)))
    assert wrong(found) == {}
    assert [what for what in found if found[what].found.startswith("not checked")] == [
        "podPidsLimit",
        "NetworkPolicy steps",
        "queues",
        "GPUs",
        "processors",
    ]


def with_limits(cores="8", **limits):
    def change(answers):
        data = {"trainings": "4", "short-jobs": "2", "ingests": "2", "gpus": "2", **limits}
        present = {name: limit for name, limit in data.items() if limit}
        answers[f"/api/v1/namespaces/{NAMESPACE}/configmaps/polyshare-queues"] = {"data": present}
        answers["/api/v1/nodes"]["items"][0]["status"]["allocatable"] = {"cpu": cores, "nvidia.com/gpu": "2"}

    return change


def test_the_limits_of_the_queues_are_compared_with_the_cluster(examine: Examine) -> None:
    assert not {"trainings", "trainings with GPUs"} & examine(with_limits()).keys()
    assert "raise jobs.at_once.trainings" in examine(with_limits("63500m"))["trainings"].advice
    assert "lower jobs.at_once.trainings" in examine(with_limits(trainings="50"))["trainings"].advice
    assert examine(with_limits(gpus="1"))["trainings with GPUs"].warning
    assert "none is set for gpus" in wrong(examine(with_limits(gpus="")))["limits of the queues"].found


def test_the_label_that_limited_all_jobs_alike_gets_a_warning(examine: Examine) -> None:
    label = "workflows.argoproj.io/parallelism-limit"
    labelled = {f"/api/v1/namespaces/{NAMESPACE}": {"metadata": {"labels": {label: "2"}}}}
    assert examine(lambda answers: answers.update(labelled))[f"the label {label}"].advice.endswith(f"{label}-")


def test_an_argo_from_its_helm_chart_is_found_and_its_settings_are_checked(examine: Examine) -> None:
    def change(answers):
        controller = named(answers, "/apis/apps/v1/deployments", "workflow-controller")
        controller["metadata"]["name"] = "team-argo-workflows-workflow-controller"
        controller["spec"]["template"]["spec"]["containers"][0]["args"] = ["--configmap", "team-configmap"]
        answers["/api/v1/namespaces/argo/configmaps/team-configmap"] = {"data": {"config": config}}

    config = "parallelism: 20"
    found = examine(change)
    assert wrong(found) == {}
    assert found["Argo's parallelism"].warning
    config = "instanceID: team"
    assert "set runner_instance in `settings` to 'team'" in wrong(examine(change))["Argo's instanceID"].advice


def test_parts_without_support_get_a_warning(examine: Examine) -> None:
    def change(answers):
        controller = named(answers, "/apis/apps/v1/namespaces/knative-serving/deployments", "controller")
        controller["metadata"]["labels"]["app.kubernetes.io/version"] = "1.19.9"

    found = examine(change)
    assert wrong(found) == {}
    assert found["support of Knative"].warning
    assert "since 2026-02-03" in found["support of Knative"].found


@pytest.mark.parametrize(("limit", "warns"), [(-1, True), (4096, False)])
def test_a_kubelet_without_a_limit_on_processes_gets_a_warning(examine: Examine, limit, warns) -> None:
    configuration = {"/api/v1/nodes/node1/proxy/configz": {"kubeletconfig": {"podPidsLimit": limit}}}
    finding = examine(lambda answers: answers.update(configuration))["podPidsLimit"]
    assert (finding.warning, "node1" in finding.found) == (warns, True)


@pytest.mark.parametrize("has_key", [True, False])
def test_a_waiting_deployment_of_contracts_is_a_problem_only_with_the_owners_key(examine: Examine, has_key) -> None:
    def change(answers):
        labels = {"app": "ledger-deploy", "app.kubernetes.io/part-of": "polyshare"}
        pod = {"metadata": {"name": "deploy", "labels": labels}, "status": {"phase": "Pending"}}
        answers[f"/api/v1/namespaces/{NAMESPACE}/pods"]["items"].append(pod)
        if has_key:
            answers[f"/api/v1/namespaces/{NAMESPACE}/secrets/polyshare-ledger-owner"] = {"data": {}}

    assert ("pod deploy" in wrong(examine(change))) is has_key


def test_kubeconfig_problems_are_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def problem() -> str:
        with pytest.raises(SystemExit, match="1"):
            main(["doctor", "--cluster", "--json"])
        (finding,) = json.loads(capsys.readouterr().out)["findings"]
        assert finding["what"] == "cluster"
        assert finding["mend"]
        return str(finding["found"])

    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "nowhere"))
    assert "kubeconfig can't be used" in problem()
    (tmp_path / "broken").write_text("clusters: [")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "broken"))
    assert "kubeconfig can't be used" in problem()
    with cluster_api.api_server({}, tmp_path, refuse=403) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        assert "account is refused" in problem()
    assert "does not answer" in problem()  # the server has stopped


@pytest.mark.parametrize(
    ("group", "part"),
    [
        ("serving.knative.dev", "Knative Serving"),
        ("eventing.knative.dev", "Knative Eventing"),
        ("argoproj.io", "Argo Workflows"),
    ],
)
def test_a_missing_product_is_named(examine: Examine, group: str, part: str) -> None:
    def change(answers: dict[str, Any]) -> None:
        for path in [path for path in answers if path.startswith(f"/apis/{group}/")]:
            del answers[path]

    missing = wrong(examine(change))[f"{part} ({group})"]
    assert "is missing" in missing.found
    assert f"install {part}" in missing.advice


def test_an_old_product_is_named_with_the_version_to_install(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        controller = named(answers, "/apis/apps/v1/namespaces/knative-serving/deployments", "controller")
        controller["metadata"]["labels"]["app.kubernetes.io/version"] = "1.10.2"
        argo = named(answers, "/apis/apps/v1/deployments", "workflow-controller")
        argo["spec"]["template"]["spec"]["containers"][0]["image"] = "quay.io/argoproj/workflow-controller:v3.4.17"

    found = wrong(examine(change))
    assert found["Knative Serving: controller"].found.startswith("Knative Serving 1.10")
    assert found["Knative Serving: controller"].advice == "upgrade Knative Serving to 1.16 or newer"
    assert found["Argo Workflows: workflow-controller"].advice == "upgrade Argo Workflows to 3.6 or newer"


def test_an_argo_that_forgets_its_queues_gets_a_warning(examine: Examine) -> None:
    def change(answers):
        argo = named(answers, "/apis/apps/v1/deployments", "workflow-controller")
        argo["spec"]["template"]["spec"]["containers"][0]["image"] = "quay.io/argoproj/workflow-controller:v4.0.5"

    assert "4.0.6" in examine(change)["Argo's queues"].advice


def test_a_controller_without_replicas_is_named(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        argo = named(answers, "/apis/apps/v1/deployments", "workflow-controller")
        argo["status"] = {"replicas": 1, "unavailableReplicas": 1}

    found = wrong(examine(change))["Argo Workflows: workflow-controller"]
    assert "0 of 1 replicas available" in found.found
    assert "kubectl -n argo" in found.advice


def test_a_missing_function_is_named(examine: Examine) -> None:
    found = wrong(examine(without(f"{SERVING}/services", "govern")))
    assert found["function govern"].found == "no Knative Service has it as FUNCTION_TARGET"


def test_missing_triggers_timers_brokers_and_templates_are_named(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        answers[f"{EVENTING}/namespaces/{NAMESPACE}/triggers"]["items"].clear()
        answers[f"{EVENTING}/namespaces/{NAMESPACE}/brokers"]["items"].clear()
        answers[f"/apis/sources.knative.dev/v1/namespaces/{NAMESPACE}/pingsources"]["items"].clear()
        without(ARGO, "polyshare-train")(answers)

    assert {*wrong(examine(change))} == {
        "broker",
        "timer of sweep",
        "workflow template polyshare-train",
        "trigger polyshare.asset.registered → anchor",
        "trigger polyshare.asset.anchored → run_job",
        "trigger polyshare.result.recorded → anchor",
        "trigger polyshare.result.anchored → translate",
        "trigger polyshare.asset.revoked → anchor",
        "trigger polyshare.asset.attested → anchor",
        "trigger polyshare.job.ready → run_job",
        "trigger polyshare.job.cancelled → run_job",
        "trigger polyshare.webhook.due → webhooks",
    }


def test_a_request_that_fails_is_the_problem_of_its_check(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        del answers[f"/api/v1/namespaces/{NAMESPACE}/pods"]

    found = wrong(examine(change))
    assert "answered 404" in found["functions"].found


def test_without_a_connection_there_is_one_finding() -> None:
    def connect() -> KubernetesApi:
        raise Unavailable("it is away")

    assert [finding.found for finding in findings_of(connect)] == ["it is away"]


def test_each_cause_of_an_unready_function_is_named_with_what_to_do(examine: Examine) -> None:
    """Each function in the recording was broken manually in a different way."""

    def change(answers: dict[str, Any]) -> None:
        pods = answers[f"/api/v1/namespaces/{NAMESPACE}/pods"]["items"]
        (waiting,) = (
            pod["metadata"]["name"] for pod in pods if pod["metadata"]["name"].startswith("fetch-asset-00002")
        )
        answers[f"/api/v1/namespaces/{NAMESPACE}/pods/{waiting}:8080/proxy/readyz"] = "waits for trust_root"
        for name in ("store", "events", "database", "ledger"):
            answers[f"/api/v1/namespaces/{NAMESPACE}/secrets/{name}"] = {"kind": "Secret", "data": {}}

    found = wrong(examine(change, "broken"))
    assert {*found} == {
        *(f"function {name}" for name in ("fetch_asset", "translate", "govern", "prove", "run_job", "mlaas")),
        "workflow template polyshare-train",
    }
    problems = {what.removeprefix("function "): finding for what, finding in found.items()}
    assert problems["fetch_asset"].found.endswith("waits for trust_root; fetch-asset-00001 still serves")
    assert f"it mounts Secret {NAMESPACE}/nosuch, which does not exist" in problems["translate"].found
    assert 'Unable to fetch image "registry.example.org/fn-functions:nosuch"' in problems["govern"].found
    assert "push the image" in problems["govern"].advice
    assert "ExitCode128" in problems["prove"].found
    assert 'exec: "/usr/bin/nosuch"' in problems["prove"].found
    assert "is in ImagePullBackOff" in problems["run_job"].found
    assert "push the image" in problems["run_job"].advice
    assert "no node has room: 0/1 nodes are available: 1 Insufficient memory" in problems["mlaas"].found
    assert all("kubectl" in problems[name].advice for name in ("fetch_asset", "prove", "run_job", "mlaas"))


def test_a_container_that_keeps_failing_is_named_with_its_exit_code(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        pods = answers[f"/api/v1/namespaces/{NAMESPACE}/pods"]["items"]
        (pod,) = (pod for pod in pods if pod["metadata"]["name"].startswith("prove-00002"))
        (container,) = (c for c in pod["status"]["containerStatuses"] if c["name"] == "function")
        container["state"] = {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 20s restarting"}}
        container["lastState"] = {"terminated": {"exitCode": 78, "message": "FUNCTION_TARGET is wrong"}}

    found = wrong(examine(change, "broken"))["function prove"]
    assert "function is in CrashLoopBackOff, exit code 78: FUNCTION_TARGET is wrong" in found.found


def test_a_new_endpoint_of_the_api_server_needs_another_apply(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        endpoints = named(answers, "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", "kubernetes")
        endpoints["endpoints"].append({"addresses": ["192.0.2.7"]})

    def with_cilium(answers: dict[str, Any]) -> None:
        change(answers)
        answers[f"/apis/cilium.io/v2/namespaces/{NAMESPACE}/ciliumnetworkpolicies/api-server"] = {"spec": {}}

    found = wrong(examine(change))["NetworkPolicy steps"]
    assert found.found.startswith("blocks the API server at 192.0.2.7:6443,")
    assert "apply again" in found.advice
    assert wrong(examine(with_cilium)) == {}


def test_a_revision_that_missed_its_deadline_needs_another_apply(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        service = named(answers, f"{SERVING}/services", "govern")
        revision = named(answers, f"{SERVING}/revisions", service["status"]["latestCreatedRevisionName"])
        failed = {"type": "Ready", "status": "False", "message": "Initial scale was never achieved"}
        service["status"]["conditions"] = [failed | {"reason": "RevisionFailed"}]
        revision["status"]["conditions"] = [failed | {"reason": "ProgressDeadlineExceeded"}]
        service["spec"]["template"]["spec"]["volumes"] = []  # the recording has no Secrets

    found = wrong(examine(change))["function govern"]
    assert "ProgressDeadlineExceeded" in found.found
    assert "apply again" in found.advice


def add_arm_node(answers: dict[str, Any], *taints: dict[str, str]) -> None:
    metadata = {"name": "graviton", "labels": {"kubernetes.io/arch": "arm64"}}
    answers["/api/v1/nodes"]["items"].append({"metadata": metadata, "spec": {"taints": taints}, "status": {}})


def test_a_node_with_another_processor_gets_a_warning_unless_it_is_tainted(examine: Examine) -> None:
    mixed = examine(add_arm_node)["processors"]
    assert mixed.warning
    assert mixed.found == "the images run on amd64, but pods can also be placed on graviton (arm64)"
    tainted = examine(lambda answers: add_arm_node(answers, {"key": "arch", "effect": "NoSchedule"}))["processors"]
    assert not tainted.warning


@pytest.mark.parametrize(
    ("log", "is_blamed"), [(b"exec /usr/bin/python3: exec format error\n", True), (b"no database\n", False)]
)
def test_an_image_for_another_processor_is_named(examine: Examine, log: bytes, is_blamed: bool) -> None:
    def change(answers: dict[str, Any]) -> None:
        add_arm_node(answers)
        container = {"name": "migrate", "image": "functions", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
        container |= {"ready": False, "lastState": {"terminated": {"exitCode": 255}}}
        metadata = {"name": "migrate", "labels": {"app.kubernetes.io/part-of": "polyshare"}}
        pod = {"metadata": metadata, "spec": {"nodeName": "graviton"}, "status": {"containerStatuses": [container]}}
        answers[f"/api/v1/namespaces/{NAMESPACE}/pods"]["items"].append(pod)
        answers[f"/api/v1/namespaces/{NAMESPACE}/pods/migrate/log"] = log

    finding = examine(change)["processors"]
    assert finding.well is not is_blamed
    assert ("the image functions is not built for arm64" in finding.found) is is_blamed


def test_before_the_first_apply_this_machine_is_compared_with_the_nodes() -> None:
    nodes = cluster_api.read("whole")["/api/v1/nodes"]["items"]
    assert list(compare_with_this_machine(nodes, "x86_64")) == []
    (finding,) = compare_with_this_machine(nodes, "aarch64")
    assert finding.found == "images that this machine builds are for arm64, so they can't start on node1 (amd64)"


def with_volume(name: str, *, free: float, size: str = "150Gi") -> Change:
    """Adds a StatefulSet that is configured with 150Gi, and has a volume of `size`. `free` is in GiB."""

    def change(answers: dict[str, Any]) -> None:
        template = {"spec": {"resources": {"requests": {"storage": "150Gi"}}}}
        stateful_set = {"spec": {"replicas": 1, "volumeClaimTemplates": [template]}}
        answers[f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/{name}"] = stateful_set
        claim = {"name": f"data-{name}-0", "namespace": NAMESPACE}
        core = f"/api/v1/namespaces/{NAMESPACE}"
        answers[f"{core}/persistentvolumeclaims/{claim['name']}"] = {"status": {"capacity": {"storage": size}}}
        pod = {"metadata": {"name": f"{name}-0"}, "spec": {"nodeName": "node1"}, "status": {}}
        answers[f"{core}/pods"]["items"].append(pod)
        capacity = int(size.removesuffix("Gi")) * 2**30
        usage = {"pvcRef": claim, "availableBytes": int(free * 2**30), "capacityBytes": capacity}
        answers["/api/v1/nodes/node1/proxy/stats/summary"] = {"pods": [{"volume": [{"name": "tmp"}, usage]}]}

    return change


@pytest.mark.parametrize(
    ("name", "free", "size", "well", "warning"),
    [
        ("validator", 100, "150Gi", True, False),
        ("validator", 4.5, "5Gi", True, True),  # nearly empty, but for less than three months
        ("postgres", 4.5, "5Gi", True, False),
        ("store", 20, "150Gi", True, True),
        ("validator", 0.01, "5Gi", False, False),
    ],
)
def test_a_filling_volume_gets_a_warning(examine: Examine, name, free, size, well, warning) -> None:
    found = examine(with_volume(name, free=free, size=size))
    finding = found[f"volume data-{name}-0"]
    assert (finding.well, finding.warning) == (well, warning)
    assert finding.advice.startswith("prune") is (name == "store")
    assert (f"size of volume data-{name}-0" in found) is (size == "5Gi")


def test_volumes_need_no_right_that_the_last_release_lacked(examine: Examine) -> None:
    def change(answers: dict[str, Any]) -> None:
        with_volume("store", free=100)(answers)
        answers["/api/v1/nodes/node1/proxy/stats/summary"] = 403
        answers[f"/apis/apps/v1/namespaces/{NAMESPACE}/statefulsets/validator"] = 403

    found = examine(change)
    assert wrong(found) == {}
    assert found["volume data-store-0"].found.startswith("not checked")
    assert found["volumes"].found.startswith("not checked")

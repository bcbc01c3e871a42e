"""A backlog of trainings with Terraform's default limits, and an Argo that others have configured."""

import json
import time
from contextlib import ExitStack

from harness.cluster.world import get, kubectl, wait
from polyshare.core.domain.assets import Action
from polyshare.core.domain.job import Job, RunState
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.runner.jobs.argo.runner import ArgoRunner
from polyshare.stack.doctor.cluster_queues import check_argo
from tests.infra.platform.deployment import JOBS

BACKLOG, SMALL, AT_ONCE = 40, 2, 4
ENDED = ("trained", "failed")


def submit(client, organisation, image, count, folder):
    (folder / "rows.csv").write_text("1,2\n")
    dataset = client.add_dataset(folder / "rows.csv", organisation=organisation).id
    options = {"dataset": dataset, "image": image, "organisation": organisation, "translate": False}
    return [client.add_model(seed=at, **options).id for at in range(count)]


def admitted():
    workflows = get("-n", JOBS, "workflows", "-l", "workflows.argoproj.io/phase=Running")["items"]
    return {workflow["metadata"]["labels"]["polyshare.job"] for workflow in workflows}


def test_a_small_user_passes_a_backlog_and_all_trainings_end(user, deployment, image, figures):
    with user.client(deployment.token("acme=admin", "small=admin")) as client:
        started = time.monotonic()
        backlog = submit(client, "acme", image, BACKLOG, user.home)
        small = submit(client, "small", image, SMALL, user.home)
        ended, answers, reasons, most = {}, [], set(), 0
        while len(ended) < BACKLOG + SMALL:
            assert time.monotonic() - started < 5000, ended
            time.sleep(10)
            before = time.monotonic()
            queue = client.queue().jobs
            answers.append(time.monotonic() - before)
            reasons |= {job.waits_for for job in queue if job.state == "queued"}
            for model in {*backlog, *small} - ended.keys() - {job.asset for job in queue}:
                if client.status(model).state in ENDED:
                    ended[model] = time.monotonic() - started
            claims = get("-n", JOBS, "persistentvolumeclaims")["items"]
            most = max(most, len(admitted()))
            assert len(claims) <= 2 * AT_ONCE, "a queued job has no volume, but that of an ended one can linger"
        results = [client.status(model) for model in ended]
    assert {(status.state, status.attempt) for status in results} == {("trained", 1)}
    assert most == AT_ONCE
    assert any("the queue 'trainings'" in str(reason) for reason in reasons)
    small_ended = max(ended[model] for model in small)
    earlier = sum(ended[model] <= small_ended for model in backlog)
    assert earlier < BACKLOG / 3
    figures.add(f"{BACKLOG} + {SMALL} trainings, until all have ended, s", f"{max(ended.values()):.0f}")
    figures.add(f"until the {SMALL} have ended, s; of the {BACKLOG} by then", f"{small_ended:.0f}; {earlier}")
    answers.sort()
    figures.add("queue meanwhile, median; slowest, s", f"{answers[len(answers) // 2]:.2f}; {answers[-1]:.1f}")


def configure_argo(data):
    patch = json.dumps({"data": data})
    kubectl("-n", "argo", "patch", "configmap", "workflow-controller-configmap", "--type=merge", "-p", patch)
    kubectl("-n", "argo", "delete", "pods", "-l", "app=workflow-controller")
    kubectl("-n", "argo", "rollout", "status", "deployment/workflow-controller", "--timeout=110s")


def test_a_training_ends_although_argo_archives_logs(user, image):
    secret = {"name": "missing", "key": "key"}
    bucket = {"endpoint": "store.invalid", "bucket": "logs", "accessKeySecret": secret, "secretKeySecret": secret}
    with ExitStack() as undone, user.client() as client:
        undone.callback(configure_argo, {"artifactRepository": None})
        configure_argo({"artifactRepository": json.dumps({"archiveLogs": True, "s3": bucket})})
        user.finished(*submit(client, client.profile.organisation, image, 1, user.home), "trained")


def test_a_controller_with_an_instance_id_takes_the_workflows_that_name_it(deployment):
    api = KubernetesApi.of_kubeconfig(JOBS)
    runners = {"unnamed": ArgoRunner(api), "named": ArgoRunner(api, instance="team")}
    with ExitStack() as undone:
        undone.callback(configure_argo, {"instanceID": None})
        configure_argo({"instanceID": "team"})
        for name, runner in runners.items():
            undone.callback(runner.cancel, name)
            runner.submit(Job(name, 1, Action.INGEST, "http://127.0.0.1:1", "none", time.time() + 600))
        wait(lambda: runners["named"].state("named").state is RunState.RUNNING, 180)
        assert "Argo's controller" in runners["unnamed"].state("unnamed").detail
        assert [finding.well for finding in check_argo(api, {})] == [False]
        assert list(check_argo(api, {"POLYSHARE_RUNNER_INSTANCE": "team"})) == []

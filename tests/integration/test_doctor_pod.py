"""`doctor --cluster` and `check --cluster` work in a copy of the CronJob `check`, where the functions' servers are."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest

from harness.cluster.cluster_api import api_server
from polyshare.cli import main
from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.stack.doctor.cluster_access import EarlierResults
from polyshare.stack.doctor.cluster_servers import servers

BATCH = "/apis/batch/v1/namespaces/polyshare"
PODS = "/api/v1/namespaces/polyshare/pods"
DATABASE = {"what": "database", "well": True, "found": "revision 0501", "advice": "", "warning": False}
DAMAGE = {"subject": "acme/digits@1", "problem": "a file is missing", "key": "acme/abc"}
EXPOSED = {"model": "acme/m@1", "translation": None, "owner": "al", "readers": ["x"], "unconfirmed": ["the rows"]}
CHECKED = {"well": False, "assets": 2, "objects": 3, "bytes": 40, "damage": [DAMAGE], "exposed": [EXPOSED]}
CHECKED["left_reports"] = CHECKED["suspect"] = CHECKED["doubtful_imports"] = []
CHECKED["stopped_rules"] = {"acme/late@production": "the rule is paused"}


@dataclass
class Cluster:
    """Its Jobs end at once, with this log."""

    answers: dict[str, Any]
    log: str = ""
    created: list[dict[str, Any]] = field(default_factory=list)

    @property
    def jobs(self) -> list[str]:
        return [path for path in self.answers if path.startswith(f"{BATCH}/jobs/")]

    def create(self, job: dict[str, Any]) -> dict[str, Any] | int:
        path = f"{BATCH}/jobs/{job['metadata']['name']}"
        if path in self.answers:
            return 409
        self.created.append(job)
        self.answers[path] = {
            "metadata": {"uid": "1"},
            "status": {"conditions": [{"type": "Failed", "status": "True"}]},
        }
        self.answers[f"DELETE {path}"] = lambda _: self.answers.pop(path)
        self.answers[f"{PODS}/checking/log"] = self.log.encode()
        return job


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    spec = {"serviceAccountName": "fetch-asset", "containers": [{"name": "check", "args": ["polyshare.cli", "check"]}]}
    made = Cluster({})
    made.answers |= {
        f"{BATCH}/cronjobs/check": {"spec": {"jobTemplate": {"spec": {"template": {"spec": spec}}}}},
        f"POST {BATCH}/jobs": made.create,
        PODS: {"items": [{"metadata": {"name": "checking"}, "spec": spec, "status": {"phase": "Failed"}}]},
        "/apis/serving.knative.dev/v1/namespaces/polyshare/services": {"items": []},
    }
    with api_server(made.answers, tmp_path) as kubeconfig:
        monkeypatch.setenv("KUBECONFIG", str(kubeconfig))
        yield made


def doctor() -> list[Finding]:
    return list(servers(EarlierResults(KubernetesApi.of_kubeconfig("polyshare"))))


def check(capsys: pytest.CaptureFixture[str], *options: str) -> tuple[int, dict[str, Any], str]:
    """The exit code, the answer and the notes."""
    code = main(["check", "--cluster", "--json", *options])
    printed = capsys.readouterr()
    return code, json.loads(printed.out), printed.err


def test_doctor_reports_what_a_pod_with_the_rights_of_a_function_finds(cluster: Cluster) -> None:
    cluster.log = f'a warning of a library\n{json.dumps(DATABASE)}\n{{"well": true}}\n'
    assert doctor() == [Finding("database", True, "revision 0501")]
    (job,) = cluster.created
    pod = job["spec"]["template"]["spec"]
    assert pod["serviceAccountName"] == "fetch-asset"
    assert pod["containers"][0]["args"][0] == "polyshare.stack.doctor"
    assert cluster.jobs == []


def test_a_pod_that_stops_half_way_is_a_problem(cluster: Cluster) -> None:
    cluster.log = json.dumps(DATABASE)
    assert [finding.well for finding in doctor()] == [True, False]


@pytest.mark.parametrize("cause", ["account is refused", "No module named", "ImagePullBackOff"])
def test_without_an_answer_of_a_pod_doctor_checks_from_this_machine(cluster: Cluster, cause: str) -> None:
    cluster.log = "python3: No module named polyshare.stack.doctor.__main__\n"
    if cause == "account is refused":
        del cluster.answers[f"POST {BATCH}/jobs"]
    if cause == "ImagePullBackOff":
        cluster.answers[PODS]["items"][0]["status"]["containerStatuses"] = [{"state": {"waiting": {"reason": cause}}}]
    note, database, *_ = doctor()
    assert (note.well, note.warning) == (True, True)
    assert cause in note.found
    assert (database.what, database.found) == ("database", "no function is deployed, so its address is unknown")
    assert cluster.jobs == []


def test_check_reports_the_damage_that_its_pod_finds(cluster: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    cluster.log = json.dumps(CHECKED, indent=2)
    code, answer, _ = check(capsys)
    assert (code, answer) == (1, CHECKED)
    assert cluster.jobs == []


@pytest.mark.parametrize(("options", "started"), [((), 1), (("--restart",), 2)])
def test_check_continues_with_the_job_of_an_interrupted_run(cluster: Cluster, capsys, options, started) -> None:
    cluster.log = json.dumps(CHECKED)
    cluster.create({"metadata": {"name": "check-cluster"}})
    _, answer, _ = check(capsys, *options)
    assert answer == CHECKED
    assert len(cluster.created) == started


def test_check_passes_on_the_error_of_its_pod(cluster: Cluster, capsys: pytest.CaptureFixture[str]) -> None:
    cluster.log = json.dumps({"error": {"type": "unavailable", "detail": "the store is away"}}) + "\nerror: …\n"
    code, answer, _ = check(capsys)
    assert code == 2
    assert answer["error"]["detail"].endswith("the store is away")


def test_check_works_from_this_machine_for_an_account_that_cannot_create_jobs(cluster: Cluster, capsys) -> None:
    del cluster.answers[f"POST {BATCH}/jobs"]
    _, answer, notes = check(capsys)
    assert "checking from this machine" in notes
    assert answer["error"]["detail"].startswith("no function is deployed")

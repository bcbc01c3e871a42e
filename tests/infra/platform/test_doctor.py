"""`doctor --cluster` on the deployed platform."""

import json
from contextlib import ExitStack

from harness.cluster.world import get, kubectl
from tests.infra.platform.deployment import NAMESPACE
from tests.infra.platform.user import User


def test_doctor_trains_and_translates(user: User) -> None:
    report = user.on_cluster("doctor", "--end-to-end")
    assert [finding for finding in report["findings"] if not finding["well"]] == []
    found = {finding["what"]: finding["found"] for finding in report["findings"]}
    assert "is trained and verified" in found["end to end: training"]
    assert "is translated and verified" in found["end to end: translation"]
    assert "is trained and verified" in found["end to end: own program"]
    assert found["shape of jobs"].startswith("one pod with cells")
    assert found["NetworkPolicy steps"].startswith("allows the API server")


def test_doctor_reaches_a_database_whose_name_resolves_only_in_the_cluster(user: User) -> None:
    """As with RDS, no pod is behind the name, so no port can be forwarded."""
    cron_job = get("-n", NAMESPACE, "cronjob", "check")
    pod = cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    variables = pod["containers"][0]["env"]
    (number,) = (number for number, variable in enumerate(variables) if variable["name"] == "POLYSHARE_DATABASE")
    url = variables[number]["value"]

    def use(database: str) -> None:
        path = f"/spec/jobTemplate/spec/template/spec/containers/0/env/{number}/value"
        patch = json.dumps([{"op": "replace", "path": path, "value": database}])
        kubectl("-n", NAMESPACE, "patch", "cronjob", "check", "--type=json", "-p", patch)

    with ExitStack() as undone:
        server = f"postgres.{NAMESPACE}.svc"
        kubectl(
            "-n",
            NAMESPACE,
            "create",
            "service",
            "externalname",
            "managed",
            "--external-name",
            f"{server}.cluster.local",
        )
        undone.callback(kubectl, "-n", NAMESPACE, "delete", "service", "managed")
        undone.callback(use, url)
        use(url.replace(server, f"managed.{NAMESPACE}.svc"))
        found = {finding["what"]: finding for finding in user.on_cluster("doctor")["findings"]}
        checked = user.on_cluster("check")
    assert "database, store and ledger" not in found, "doctor used no pod"
    assert found["database"]["well"]
    assert found["object store"]["well"]
    assert checked["damage"] == []

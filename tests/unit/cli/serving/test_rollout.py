"""`serve --knative --apply` against a scripted API server. tests/infra/platform/test_serving.py has a real one."""

import json
import sys
from urllib.parse import parse_qs, urlsplit

import pytest
import yaml

from harness.servers.http_server import QuietHandler, listening, reply
from harness.worlds.served_model import REF
from polyshare.cli import main
from polyshare.client.profile import save_profile
from polyshare.client.serving import knative
from polyshare.errors import Unavailable

PLACEMENT = ["--node-selector", "pool=ml", "--toleration", "pool=ml:NoSchedule"]
PRINT = ["serve", REF, "--max-age", "1h", *PLACEMENT, "--knative", "example.org/serve:1"]
APPLY = [*PRINT, "--apply"]
GROUP = "/apis/serving.knative.dev/v1"
URL = "http://late-production.team.svc.cluster.local"
GENERATION = 2
POD = {"metadata": {"name": "pod"}, "spec": {"containers": [{"name": "user-container"}]}, "status": {}}


def status(revision, route, *, generation=GENERATION, ready_revision=2, **details):
    """Knative's report, with these states of its two conditions. Ready is the worse of them."""
    ready = min(revision, route, key=["False", "Unknown", "True"].index)
    states = {"ConfigurationsReady": revision, "RoutesReady": route, "Ready": ready}
    return {
        "observedGeneration": generation,
        "conditions": [{"type": name, "status": state, **details} for name, state in states.items()],
        "latestCreatedRevisionName": f"late-production-0000{generation}",
        "latestReadyRevisionName": f"late-production-0000{ready_revision}",
        "url": URL,
    }


class Cluster:
    """Keeps the applied objects by path, and reports `statuses` in turn, the last one for ever."""

    def __init__(self):
        self.has_knative = True
        self.applied = {}
        self.pods = []
        self.log = []  # the messages of each pod
        self.statuses = [status("True", "True")]

    def answer(self, request):
        url = urlsplit(request.path)
        if request.command == "PATCH":
            assert request.headers["content-type"] == "application/apply-patch+yaml"
            assert parse_qs(url.query.lower()) == {"fieldmanager": ["polyshare"], "force": ["true"]}
            self.applied[url.path] = json.loads(request.rfile.read(int(request.headers["content-length"])))
            return 200, self.applied[url.path]
        if url.path == GROUP and self.has_knative:
            return 200, {"resources": [{"name": "services"}]}
        if url.path.endswith("/pods"):
            assert parse_qs(url.query)["labelSelector"] == ["serving.knative.dev/revision=late-production-00002"]
            return (403, {"message": "forbidden"}) if self.pods is None else (200, {"metadata": {}, "items": self.pods})
        if url.path.endswith("/log"):
            return 200, "\n".join(json.dumps({"message": message}) for message in self.log)
        if url.path not in self.applied:
            return 404, {"message": "not found"}
        reported = self.statuses.pop(0) if len(self.statuses) > 1 else self.statuses[0]
        return 200, {"metadata": {"generation": GENERATION}, "status": reported}


@pytest.fixture
def cluster(late, tmp_path, monkeypatch):
    """Also gives the profile an address for pods. The command never connects to it."""
    save_profile(late.home / "profile.json", {"url": "https://models.example.org", "ledger": late.profile.ledger})
    made = Cluster()

    class Handler(QuietHandler):
        def do_GET(self):
            code, body = made.answer(self)
            text = body if isinstance(body, str) else json.dumps(body)
            reply(self, code, text.encode(), {"content-type": "application/json"})

        do_PATCH = do_GET

    with listening(Handler) as url:
        config = {
            "clusters": [{"name": "c", "cluster": {"server": url}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "namespace": "team"}}],
            "current-context": "x",
        }
        (tmp_path / "kubeconfig").write_text(json.dumps(config))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
        yield made


def test_the_printed_objects_are_applied_and_the_url_is_the_only_output(late, cluster, capsys):
    assert main(PRINT) == 0
    printed = list(yaml.safe_load_all(capsys.readouterr().out))
    assert main(APPLY) == 0
    assert capsys.readouterr().out == f"{URL}\n"

    config_map = cluster.applied["/api/v1/namespaces/team/configmaps/late-production"]
    service = cluster.applied[f"{GROUP}/namespaces/team/services/late-production"]
    del service["spec"]["template"]["metadata"]["annotations"]["polyshare/applied-at"]
    assert [config_map, service] == printed  # the typed models drop the fields that they don't know


def test_each_apply_changes_the_template_so_that_knative_starts_a_revision(late, cluster, capsys):
    path = f"{GROUP}/namespaces/other/services/late-production"
    assert main([*APPLY, "--namespace", "other", "--json"]) == 0
    answer = json.loads(capsys.readouterr().out)
    assert answer == {"name": "late-production", "namespace": "other", "revision": "late-production-00002", "url": URL}
    first = cluster.applied[path]["spec"]["template"]
    assert main([*APPLY, "--namespace", "other"]) == 0
    assert cluster.applied[path]["spec"]["template"] != first


def test_a_failed_revision_is_reported_although_the_earlier_one_was_ready(late, cluster, capsys):
    earlier = status("True", "True", generation=1, ready_revision=1)
    message = "Container failed with: error: no token\n\x1b[2Jlog in first"
    cluster.statuses = [earlier, status("False", "True", ready_revision=1, reason="RevisionFailed", message=message)]
    assert main(APPLY) == 1
    printed = capsys.readouterr()
    assert not printed.out
    assert "failed (RevisionFailed):\n  Container failed with: error: no token\n" in printed.err
    assert "late-production-00001 keeps the traffic" in printed.err
    assert "\x1b" not in printed.err


def test_a_server_that_keeps_exiting_is_reported_before_knatives_deadline(late, cluster, capsys):
    cluster.statuses = [status("Unknown", "True", ready_revision=1)] * 20 + [status("True", "True")]
    ended = {"reason": "Error", "message": "error: there is no provider 'abacus'"}
    containers = [{"restartCount": 0, "lastState": {}}, {"restartCount": 2, "lastState": {"terminated": ended}}]
    cluster.pods = [POD, {**POD, "status": {"containerStatuses": containers}}]
    assert main(APPLY) == 1
    assert "no provider 'abacus'" in capsys.readouterr().err


def test_the_reason_why_a_pod_gets_no_model_is_shown_at_once_and_in_the_failure(late, cluster, capsys):
    reason = "can't get the current version: certificate verify failed"
    cluster.statuses = [status("Unknown", "Unknown"), status("False", "Unknown", reason="RevisionFailed")]
    cluster.pods = [POD]
    cluster.log = [reason]
    assert main(APPLY) == 1
    progress, failure = capsys.readouterr().err.split("failed (RevisionFailed)")
    assert reason in progress
    assert reason in failure


def test_a_recalled_model_is_reported_although_its_revision_is_ready(late, cluster, capsys):
    cluster.pods = [POD]
    cluster.log = ["can't get the current version: acme/late@1 is revoked: backdoor", "listening on http://[::]:8080"]
    assert main(APPLY) == 1
    assert "is revoked: backdoor" in capsys.readouterr().err

    cluster.log.append("using acme/late@2")
    assert main(APPLY) == 0


def test_a_local_address_of_the_registry_is_refused_before_any_change(late, cluster, capsys):
    save_profile(late.home / "profile.json", {"url": late.profile.url, "ledger": late.profile.ledger})
    assert main(PRINT) == 0
    assert main(APPLY) == 2
    assert capsys.readouterr().err.count("pods can't reach") == 2
    assert not cluster.applied


def test_an_account_that_cant_list_pods_can_apply(late, cluster, capsys):
    cluster.statuses = [status("Unknown", "True"), status("True", "True")]
    cluster.pods = None
    assert main(APPLY) == 0
    assert "a recall would go unnoticed" in capsys.readouterr().err


def test_a_passing_failure_is_none(late, cluster):
    cluster.statuses = [status("True", "False"), status("True", "True")]
    assert main(APPLY) == 0


def test_the_wait_ends_with_the_last_state(late, cluster):
    from polyshare.client.serving import rollout

    cluster.statuses = [status("True", "Unknown", message="Waiting for load balancer to be ready")]
    config_map, service = knative.knative_objects(REF, "example.org/serve:1", late.profile, [])
    with pytest.raises(Unavailable, match="not ready after 0 s: Waiting for load balancer"):
        rollout.apply_rollout(config_map, service, None, print, seconds=0)


def test_a_cluster_without_knative_gets_nothing(late, cluster, capsys):
    cluster.has_knative = False
    assert main(APPLY) == 2
    assert "has no Knative Serving" in capsys.readouterr().err
    assert not cluster.applied


def test_only_apply_needs_the_extra(late, cluster, capsys, monkeypatch):
    monkeypatch.setitem(sys.modules, "cloudcoil.models.knative_serving.serving.v1", None)
    monkeypatch.delitem(sys.modules, "polyshare.client.serving.rollout", raising=False)
    monkeypatch.delattr("polyshare.client.serving.rollout", raising=False)
    assert main(PRINT) == 0
    assert main(APPLY) == 2
    assert "[knative]" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [(["serve", REF, "--apply"], "needs --knative"), ([*PRINT, "--namespace", "team"], "needs --apply")],
)
def test_an_option_without_effect_is_refused(arguments, problem, capsys):
    assert main(arguments) == 64
    assert problem in capsys.readouterr().err

import json

import pytest
import yaml

from harness.worlds.served_model import REF, call, served
from polyshare.cli import main
from polyshare.cli.serving.serve import serve
from polyshare.client.serving import knative
from polyshare.client.serving.server.call import MOST_REQUESTS
from polyshare.errors import Unavailable


def downloading():
    raise Unavailable("it is being downloaded")


def test_service_has_the_options_and_the_trust_root_but_no_token(late, capsys):
    options = ["--max-age", "10min", "--fall-back", "--option", "a=b", "--port", "9"]
    assert main(["serve", REF, *options, "--knative", "example.org/serve:1"]) == 0
    printed = capsys.readouterr().out
    trust, service = yaml.safe_load_all(printed)
    (container,) = service["spec"]["template"]["spec"]["containers"]
    assert late.profile.token not in printed
    assert json.loads(trust["data"]["trust.json"]) == late.profile.ledger
    assert (service["metadata"]["name"], container["image"]) == ("late-production", "example.org/serve:1")

    arguments = [word.replace("/etc/polyshare/trust.json", __file__) for word in container["args"][1:]]
    found = serve.make_context("serve", arguments).params
    assert (found["model"], found["max_age"], found["fall_back"], found["options"]) == (REF, 600, True, ("a=b",))
    assert found["port"] == container["ports"][0]["containerPort"]
    assert found["without_token"], "its Secret is optional, and only the cluster reaches it"
    assert 0 < service["spec"]["template"]["spec"]["containerConcurrency"] <= MOST_REQUESTS
    assert set(container["resources"]["requests"]) == {"cpu", "memory"}


def test_service_trusts_the_certificates_in_ssl_cert_file_and_gets_no_key(late, capsys, monkeypatch):
    certificate = "-----BEGIN CERTIFICATE-----\nTUlJ\n-----END CERTIFICATE-----\n"
    (late.home / "both.pem").write_text(certificate.replace("CERTIFICATE", "PRIVATE KEY") + certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(late.home / "both.pem"))
    assert main(["serve", REF, "--knative", "example.org/serve:1"]) == 0
    trust, service = yaml.safe_load_all(capsys.readouterr().out)
    assert trust["data"]["authority.pem"] == certificate
    (container,) = service["spec"]["template"]["spec"]["containers"]
    assert {"name": "SSL_CERT_FILE", "value": "/etc/polyshare/authority.pem"} in container["env"]


def test_a_revision_is_ready_only_after_a_pod_has_the_model(late):
    _, service = knative.knative_objects(REF, "example.org/serve:1", late.profile, [])
    template = service["spec"]["template"]
    (container,) = template["spec"]["containers"]
    assert container["startupProbe"]["httpGet"]["port"] == container["ports"][0]["containerPort"]
    assert call(downloading, container["startupProbe"]["httpGet"]["path"]).status_code == 503
    assert template["metadata"]["annotations"]["autoscaling.knative.dev/initial-scale"] == "1"


@pytest.mark.parametrize("state", ["revoked", pytest.param("erased", marks=pytest.mark.exhaustive)])
def test_a_server_that_starts_after_a_recall_passes_its_probes_and_answers_with_the_reason(late, state):
    _, service = knative.knative_objects(REF, "example.org/serve:1", late.profile, [])
    (container,) = service["spec"]["template"]["spec"]["containers"]
    late.revoke(1)
    if state == "erased":
        late.govern("erase", "acme/late@1", {"confirm": late.versions[1].id})
    with served(late.environ, REF, "--interval", "10min") as server:
        for probe in ("startupProbe", "readinessProbe"):
            assert server.http.get(container[probe]["httpGet"]["path"]).status_code == 200
        assert server.http.get("/readyz").status_code == 503
        answer = server.http.post("/predict", json=[])
    assert answer.status_code == 503
    assert state in answer.json()["detail"]


def test_service_takes_node_selectors_and_tolerations(late, capsys):
    command = ["serve", REF, "--knative", "example.org/serve:1"]
    options = ["--node-selector", "example.org/pool=1", "--toleration", "pool=ml:NoSchedule", "--toleration", "spot"]
    assert main([*command, *options]) == 0
    _, service = yaml.safe_load_all(capsys.readouterr().out)
    pod = service["spec"]["template"]["spec"]
    assert pod["nodeSelector"] == {"example.org/pool": "1"}
    assert pod["tolerations"] == [
        {"key": "pool", "operator": "Equal", "value": "ml", "effect": "NoSchedule"},
        {"key": "spot", "operator": "Exists"},
    ]
    assert main([*command, "--toleration", "pool:Never"]) == 1
    assert main(["serve", REF, *options]) == 64

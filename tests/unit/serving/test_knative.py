import json

import yaml

from polyshare.cli import main
from polyshare.serving import knative
from polyshare.serving.commands.serve import serve
from polyshare.serving.server.call import MOST_REQUESTS
from tests.support.served_model import REF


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
    _, service = knative.objects(REF, "example.org/serve:1", late.profile, [])
    template = service["spec"]["template"]
    (container,) = template["spec"]["containers"]
    assert container["startupProbe"]["httpGet"] == {"path": "/readyz", "port": container["ports"][0]["containerPort"]}
    assert template["metadata"]["annotations"]["autoscaling.knative.dev/initial-scale"] == "1"

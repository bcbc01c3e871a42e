"""The image `serve` as a Knative Service, by the commands of docs/serving.md."""

import csv
import json
import subprocess

import pytest
import yaml

from harness.cluster.world import get, kubectl, wait
from harness.paths import ROOT
from tests.infra.platform.deployment import HOST, NAMESPACE

SERVING, NAME = "polyshare-serving", "reader-production"
CALL = """
import sys, urllib.error, urllib.request
request = urllib.request.Request(sys.argv[1], sys.argv[2].encode(), {"content-type": "application/json"})
try:
    print(urllib.request.urlopen(request, timeout=300).read().decode())
except urllib.error.HTTPError as error:
    print(error.read().decode())
"""


@pytest.fixture(scope="module")
def namespace():
    """Knative lets its pods resolve the test's host name only with a feature."""
    feature = json.dumps({"data": {"kubernetes.podspec-hostaliases": "enabled"}})
    kubectl("-n", "knative-serving", "patch", "configmap", "config-features", "-p", feature)
    kubectl("create", "namespace", SERVING)
    yield
    kubectl("delete", "namespace", SERVING, "--wait=false")


@pytest.fixture(scope="module")
def serve_image(deployment, namespace):
    """The image `serve`. A pod of it, `caller`, sends the requests."""
    name = f"{deployment.registry.host}/polyshare/serve:1"
    image = subprocess.check_output([ROOT / "infra/images/build.sh", "serve", name], text=True).strip()
    kubectl("-n", SERVING, "run", "caller", f"--image={image}", "--command", "--", "python", "-m", "http.server")
    kubectl("-n", SERVING, "wait", "--for=condition=Ready", "--timeout=110s", "pod/caller")
    return image


def release(user, deployment, model):
    """Train a model, give it the alias `production`, and create the Secret of its Service."""
    user.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", f"{model}-digits")
    user.polyshare("model", "add", "--dataset", f"acme/{model}-digits", "--image", "uv:sklearn", "--name", model)
    user.finished(f"acme/{model}", "trained")
    user.finished(wait(lambda: user.status(f"acme/{model}").get("translation"), 120), "translated")
    user.polyshare("alias", "set", f"acme/{model}@1", "production")
    token = f"--from-literal=registry={deployment.token()}"
    kubectl("-n", SERVING, "create", "secret", "generic", f"{model}-production", token)


def host_aliases():
    gateway = get("-n", NAMESPACE, "service", "gateway")["spec"]["clusterIP"]
    return [{"ip": gateway, "hostnames": [HOST]}]


def deploy(user, image):
    printed = user.polyshare("serve", "acme/reader@production", "--max-age", "5min", "--knative", image).stdout
    trust, service = yaml.safe_load_all(printed)
    service["spec"]["template"]["spec"]["hostAliases"] = host_aliases()
    kubectl("-n", SERVING, "apply", "-f", "-", stdin=yaml.safe_dump_all([trust, service]))
    wait(lambda: get("-n", SERVING, "ksvc", NAME).get("status", {}).get("latestReadyRevisionName"), 300)


def first_row():
    with next((ROOT / "examples/digits/train").glob("*.csv")).open() as file:
        return next(csv.DictReader(file))


def predict(url):
    rows = json.dumps([first_row()])
    return json.loads(kubectl("-n", SERVING, "exec", "caller", "--", "python", "-c", CALL, f"{url}/predict", rows))


def test_model_is_served_from_zero_until_its_recall(user, deployment, serve_image):
    release(user, deployment, "reader")
    deploy(user, serve_image)
    url = f"http://{NAME}.{SERVING}.svc.cluster.local"

    wait(lambda: not get("-n", SERVING, "pods", "-l", f"serving.knative.dev/service={NAME}")["items"], 300)
    answer = predict(url)
    assert (answer["model"], answer["predictions"][0]["label"]) == ("acme/reader@1", int(first_row()["digit"]))

    user.polyshare("revoke", "acme/reader@1", "--reason", "backdoor", typed="")
    wait(lambda: "is revoked: backdoor" in predict(url).get("detail", ""), 120)

    wait(lambda: not get("-n", SERVING, "pods", "-l", f"serving.knative.dev/service={NAME}")["items"], 300)
    assert "is revoked: backdoor" in predict(url)["detail"]  # from a pod that starts after the recall
    apply = ["serve", "acme/reader@production", "--knative", serve_image, "--apply", "--namespace", SERVING]
    assert "is revoked: backdoor" in user.polyshare(*apply, expect=1, timeout=300).stderr


def test_apply_creates_and_updates_the_service_and_reports_a_failed_revision(user, deployment, serve_image):
    release(user, deployment, "sorter")
    apply = ["serve", "acme/sorter@production", "--knative", serve_image, "--apply", "--namespace", SERVING]
    unreachable = user.polyshare(*apply, expect=1, timeout=700)  # after Knative's progress deadline
    assert "the pod can't get the current version" in unreachable.stderr

    # Only with this field can the pods reach the test's registry. The second apply must keep it.
    patch = json.dumps({"spec": {"template": {"spec": {"hostAliases": host_aliases()}}}})
    kubectl("-n", SERVING, "patch", "ksvc", "sorter-production", "--type=merge", "-p", patch)
    updated = json.loads(user.polyshare(*apply, "--max-age", "5min", "--json", timeout=700).stdout)
    url = updated["url"]
    assert url == f"http://sorter-production.{SERVING}.svc.cluster.local"
    revision = get("-n", SERVING, "revisions.serving.knative.dev", updated["revision"])
    assert "--max-age=300" in revision["spec"]["containers"][0]["args"]
    wait(lambda: predict(url).get("model") == "acme/sorter@1", 60)  # the gateway may still know the first revision

    failed = user.polyshare(*apply, "--provider", "abacus", expect=1, timeout=300)
    assert not failed.stdout
    assert "abacus" in failed.stderr  # from the log of the pod
    assert f"{updated['revision']} keeps the traffic" in failed.stderr
    assert predict(url)["model"] == "acme/sorter@1"

"""infra/terraform/pin_release.py, with a mirror of the makers' files."""

import hashlib
import json
import subprocess
import sys

import pytest

from harness.paths import ROOT
from harness.servers.http_server import QuietHandler, listening

OWN = json.loads((ROOT / "infra/terraform/modules/controllers/releases.json").read_text())
NEWEST = int(list(OWN["knative"])[-1].split(".")[1])
NEXT = f"1.{NEWEST + 1}"


def manifest(path):
    return f"kind: Namespace\nmetadata: {{name: {path}}}\n".encode()


class Mirror(QuietHandler):
    def do_GET(self):
        body = b"<html>Sign in</html>" if "v4.0.98" in self.path else manifest(self.path)
        if self.path.endswith("kustomization.yaml") and "v4.0.98" not in self.path:
            body = b"kind: Kustomization\nresources: [argoproj.io_workflows.yaml, argoproj.io_new.yaml]\n"
        self.send_response(404 if "v4.0.99" in self.path else 200)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def file(tmp_path):
    (tmp_path / "my.tfvars.json").write_text('{"kubeconfig": "mine"}')
    return tmp_path / "my.tfvars.json"


@pytest.fixture
def pin(file):
    with listening(Mirror) as url:
        command = [sys.executable, ROOT / "infra/terraform/pin_release.py", "--manifests", url, file]
        yield lambda words: subprocess.run([*command, *words.split()], capture_output=True, text=True)


def test_releases_are_added_with_the_hashes_of_their_files(pin, file):
    assert pin(f"knative {NEXT}.0 --eventing {NEXT}.1 --kubernetes 1.35").returncode == 0
    assert pin("argo v4.2.0").returncode == 0
    variables = json.loads(file.read_text())
    assert variables["kubeconfig"] == "mine"
    knative, argo = variables["controller_releases"]["knative"][NEXT], variables["controller_releases"]["argo"]
    assert knative["kubernetes"] == "1.35"
    assert knative["releases"][1]["folder"].endswith(f"knative-v{NEXT}.0/cmd/operator/kodata/knative-eventing/{NEXT}.1")
    crds = {f"base/crds/minimal/argoproj.io_{name}.yaml" for name in ("new", "workflows")}
    assert argo["files"].keys() == crds | {path for path in OWN["argo"]["files"] if "/crds/" not in path}
    for release in (*knative["releases"], argo):
        for path, digest in release["files"].items():
            assert digest == hashlib.sha256(manifest(f"/{release['folder']}/{path}")).hexdigest()


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("argo 4.0.99", "answers 404"),
        ("argo 4.0.98", "is not a manifest"),
        (f"knative {NEXT}.0", "add --kubernetes"),
        (f"knative 1.{NEWEST + 2}.0", f"add {NEXT} first"),
    ],
)
def test_a_refusal_leaves_the_file_as_it_was(words, reason, pin, file):
    refused = pin(words)
    assert refused.returncode == 1
    assert reason in refused.stderr
    assert file.read_text() == '{"kubeconfig": "mine"}'

"""`make demo-cluster REGISTRY=…`: deploys polyshare on the cluster of KUBECONFIG, and ends with a verified ONNX model.

It takes the steps of docs/deploy.md, with a forwarded port, a certificate and a token of its own instead of a domain
and an issuer. Each cluster has a folder in .make/demo-cluster, from which another run continues.
"""

from __future__ import annotations

import argparse
import json
import os
import shlex
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from polyshare.client.profile import save_profile
from polyshare.core.disk.private_files import write_private
from polyshare.core.transport.kubernetes import KubernetesApi, kind
from polyshare.core.waiting import wait_until
from polyshare.errors import Conflict, Invalid, Misconfigured, PolyshareError, Unavailable
from polyshare.stack.doctor.cluster_controllers import installed_products

ROOT = Path(__file__).resolve().parents[2]
NAMESPACE, PORT = "polyshare", 8443
FORWARD = f"kubectl --namespace {NAMESPACE} port-forward service/gateway {PORT}:443"
_NAMESPACES = kind("v1", "namespaces", namespaced=False)
_MAKE_SECRETS = (sys.executable, ROOT / "infra/terraform/make_secrets.py")
_TERRAFORM = ("terraform", f"-chdir={ROOT}/infra/terraform/examples/kubernetes")
_HOW_TO_USE = f"""
The registry keeps running, with the organisation acme. To use it, leave this running:
  {FORWARD}
and in another terminal, in this folder:
  . .venv/bin/activate
  export POLYSHARE_CONFIG={{profile}}
  polyshare list
  polyshare run acme/forest --input examples/digit.csv"""


@dataclass(frozen=True)
class Trial:
    """The files of one cluster's trial. A step is done when its file exists."""

    folder: Path

    @property
    def requirements(self) -> Path:
        return self.folder / "cluster.tfvars.json"

    @property
    def images(self) -> Path:
        return self.folder / "images.tfvars.json"

    @property
    def own_variables(self) -> Path:
        return self.folder / "my.tfvars"

    @property
    def secrets(self) -> Path:
        return self.folder / "secrets"

    @property
    def certificate(self) -> Path:
        return self.folder / "tls.crt"

    @property
    def state(self) -> Path:
        return self.folder / "terraform.tfstate"

    @property
    def kubeconfig(self) -> Path:
        return self.folder / "kubeconfig"

    @property
    def profile(self) -> Path:
        return self.folder / "profile.json"


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True)


def output_of(*command: str | Path) -> str:
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True).stdout


def announce(step: str) -> None:
    print(f"\n# {step}", flush=True)


def confirm(question: str, *, is_confirmed: bool) -> None:
    print(question, flush=True)
    if is_confirmed:
        return
    if not sys.stdin.isatty():
        raise Invalid("there is no terminal to ask: add YES=1 to go ahead")
    if input("Type yes to go ahead: ").strip().lower() != "yes":
        raise Invalid("nothing was changed")


def require_programs() -> None:
    for choices in (["kubectl"], ["terraform"], ["openssl"], ["podman", "buildah", "docker"]):
        if not any(map(shutil.which, choices)):
            raise Misconfigured(f"install {' or '.join(choices)} first")


def trial_of(cluster: KubernetesApi) -> Trial:
    """A cluster that was deleted and created again gets a new trial."""
    system = cluster.get(_NAMESPACES, "kube-system")
    assert system is not None
    return Trial(ROOT / ".make/demo-cluster" / system["metadata"]["uid"])


def keep_to_this_cluster(trial: Trial, kubeconfig: str) -> None:
    """From here on, it doesn't matter if the user switches to another context."""
    write_private(trial.kubeconfig, kubeconfig)
    os.environ["KUBECONFIG"] = str(trial.kubeconfig)


def check_requirements(cluster: KubernetesApi) -> dict[str, Any]:
    """The variables for Terraform. Refuses a cluster on which the trial would overwrite something."""
    for name in (NAMESPACE, f"{NAMESPACE}-jobs"):
        if cluster.get(_NAMESPACES, name) is not None:
            raise Conflict(f"the cluster has a namespace {name}, which this checkout's trial did not create")
    doctor = subprocess.run(["polyshare", "doctor", "--cluster", "--json"], stdout=subprocess.PIPE, check=False)
    report = json.loads(doctor.stdout)
    problems = [f"{one['what']}: {one['found']}\n  → {one['mend']}" for one in report["findings"] if not one["well"]]
    if problems:
        raise Misconfigured("the cluster doesn't meet the requirements:\n" + "\n".join(problems))
    for note in report["findings"]:
        if note["warning"]:
            print(f"note: {note['what']}: {note['found']}")
    variables: dict[str, Any] = report["variables"]
    if "controllers" in variables and (theirs := installed_products(cluster)):
        raise Conflict(f"the trial would replace the cluster's {' and '.join(sorted(theirs))}: follow docs/deploy.md")
    variables["address"] = {"host": f"localhost:{PORT}", "certificate": "gateway-tls", "service": {"type": "ClusterIP"}}
    variables["storage"] |= {"database": "1Gi", "store": "5Gi", "ledger": "1Gi"}
    return variables


def begin(trial: Trial, cluster: KubernetesApi) -> None:
    announce("Check the cluster")
    variables = check_requirements(cluster)
    variables["kubeconfig"] = str(trial.kubeconfig)
    trial.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    trial.requirements.write_text(json.dumps(variables, indent=2))


def publish_images(trial: Trial, registry: str) -> None:
    if registry.startswith("localhost:"):  # as kind.sh starts it, without a certificate
        os.environ.setdefault("PUSH_ARGS", "--tls-verify=false")
    os.environ["WITHOUT"] = "uv:translator-onnx"
    trial.images.write_text(output_of(ROOT / "infra/images/publish.sh", f"{registry}/polyshare", "uv:sklearn"))


def has_images(trial: Trial, registry: str) -> bool:
    return trial.images.exists() and f'"{registry}/polyshare/' in trial.images.read_text()


def create_secrets(trial: Trial) -> None:
    run(*_MAKE_SECRETS, "make", trial.secrets)
    run(*_MAKE_SECRETS, "apply", trial.secrets)
    key = trial.folder / "tls.key"
    if not trial.certificate.exists():
        subject = "-subj", "/CN=localhost", "-addext", "subjectAltName=DNS:localhost"
        files = "-keyout", key, "-out", trial.certificate
        command = "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "365", *subject, *files
        subprocess.run(command, check=True, capture_output=True)
    create = "kubectl", "--namespace", NAMESPACE, "create", "secret", "tls", "gateway-tls"
    secret = output_of(*create, f"--cert={trial.certificate}", f"--key={key}", "--dry-run=client", "--output=json")
    subprocess.run(["kubectl", "apply", "--server-side", "--filename=-"], input=secret, text=True, check=True)


def terraform(trial: Trial, action: str) -> None:
    """Its output goes to a log, because the plan alone has thousands of lines. Errors still show."""
    files = [trial.requirements, trial.images, trial.secrets / "public.auto.tfvars.json", trial.own_variables]
    options = [f"-var-file={file}" for file in files if file.exists()]
    options += ["-auto-approve", f"-state={trial.state}"]
    environ = os.environ | {"TF_DATA_DIR": str(trial.folder / "terraform"), "TF_INPUT": "0"}
    log = trial.folder / "terraform.log"
    print(f"This takes several minutes. To watch it: tail -f {shlex.quote(str(log))}", flush=True)
    with log.open("a") as written:
        for arguments in (["init", "-backend=false"], [action, *options]):
            process = subprocess.Popen([*_TERRAFORM, *arguments, "-no-color"], env=environ, stdout=written)
            try:
                process.wait()
            except KeyboardInterrupt:
                print("\nWait while Terraform saves its state. It reports unfinished work as errors.", flush=True)
                process.wait()
                raise
            if process.returncode:
                raise subprocess.CalledProcessError(process.returncode, process.args)


def is_port_taken() -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", PORT)) == 0


@contextmanager
def forwarded_gateway() -> Iterator[None]:
    """kubectl ends when a connection breaks, so a loop starts it again."""
    loop = ["sh", "-c", f"while :; do {FORWARD}; sleep 1; done"]
    forward = subprocess.Popen(loop, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True)
    try:
        if not wait_until(is_port_taken, 120, pause=0.5):
            raise Unavailable(f"the gateway doesn't answer: `{FORWARD}` shows why")
        yield
    finally:
        os.killpg(forward.pid, signal.SIGTERM)
        forward.wait()


def log_in(trial: Trial) -> None:
    """The user's own profile stays as it is."""
    month = str(30 * 86_400)
    profile = {
        "url": f"https://localhost:{PORT}",
        "token": output_of(*_MAKE_SECRETS, "token", trial.secrets, "me", "acme=admin", "--seconds", month).strip(),
        "organisation": "acme",
        "authority": trial.certificate.read_text(),
        "ledger": json.loads((trial.secrets / "trust-root.json").read_text()),
    }
    save_profile(trial.profile, profile)
    os.environ["POLYSHARE_CONFIG"] = str(trial.profile)
    for other_registry in ("POLYSHARE_URL", "POLYSHARE_TOKEN"):
        os.environ.pop(other_registry, None)


def polyshare(*arguments: str | Path) -> None:
    print(f"$ polyshare {shlex.join(map(str, arguments))}", flush=True)
    run("polyshare", *arguments)


def train_and_verify(trial: Trial) -> None:
    onnx = trial.folder / "onnx"
    shutil.rmtree(onnx, ignore_errors=True)
    polyshare("dataset", "add", ROOT / "examples/digits", "--name", "digits")
    forest = "--image", "uv:sklearn", "--name", "forest", "--param", "estimator=random_forest"
    polyshare("model", "add", "--dataset", "acme/digits", *forest, "--follow")
    polyshare("translate", "acme/forest", "--wait")
    translation = json.loads(output_of("polyshare", "translate", "acme/forest", "--json"))["id"]
    polyshare("fetch", translation, "-o", onnx)
    polyshare("verify", onnx)


def deploy(trial: Trial, registry: str, own_variables: str) -> None:
    if not has_images(trial, registry):
        announce("Build and push the images, which takes several minutes")
        publish_images(trial, registry)
    announce("Create the Secrets")
    create_secrets(trial)
    announce("Apply Terraform")
    if own_variables:
        trial.own_variables.write_text(own_variables)
    terraform(trial, "apply")
    announce("Train a model, and verify its translation to ONNX")
    log_in(trial)
    with forwarded_gateway():
        train_and_verify(trial)
    print(_HOW_TO_USE.format(profile=shlex.quote(str(trial.profile))))


def remove(trial: Trial) -> None:
    if trial.state.exists():
        terraform(trial, "destroy")
    if trial.secrets.exists():  # their namespace can exist without Terraform's state
        run("kubectl", "delete", "namespace", NAMESPACE, "--ignore-not-found")
    shutil.rmtree(trial.folder)
    print("The trial is removed. Its images are still in your image registry, below polyshare/.")


def act(options: argparse.Namespace) -> None:
    require_programs()
    cluster = KubernetesApi.of_kubeconfig(NAMESPACE)
    kubeconfig = output_of("kubectl", "config", "view", "--minify", "--flatten")
    trial = trial_of(cluster)
    context = output_of("kubectl", "config", "current-context").strip()
    named = f"the cluster of the context {context}, at {cluster.server}"
    if options.remove:
        if not trial.folder.exists():
            raise Invalid(f"this checkout has no trial on {named}")
        confirm(f"This deletes the trial, with all its data, from {named}.", is_confirmed=options.yes)
        keep_to_this_cluster(trial, kubeconfig)
        remove(trial)
        return
    if not options.registry:
        raise Invalid("name an image registry that the nodes can pull from: make demo-cluster REGISTRY=localhost:5001")
    own_variables = Path(options.variables).read_text() if options.variables else ""
    if is_port_taken():
        raise Conflict(f"the trial needs port {PORT} of this machine: stop the program that uses it")
    question = f"This installs polyshare on {named}.\nIt adds Knative and Argo Workflows if they are missing."
    confirm(f"{question} Images go to {options.registry}.", is_confirmed=options.yes)
    if not trial.secrets.exists():  # until then, a namespace on the cluster is somebody else's
        begin(trial, cluster)
    keep_to_this_cluster(trial, kubeconfig)
    try:
        deploy(trial, options.registry.rstrip("/"), own_variables)
    finally:
        print("\nThe same command continues or repeats the trial. To remove everything: make demo-cluster REMOVE=1")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--registry", default="", help="REGISTRY: where the images go, such as localhost:5001")
    parser.add_argument("--variables", default="", help="VARIABLES: a .tfvars file, which overrides the trial's")
    parser.add_argument("--yes", action="store_true", help="YES=1: don't ask")
    parser.add_argument("--remove", action="store_true", help="REMOVE=1: remove the trial")
    try:
        act(parser.parse_args())
    except subprocess.CalledProcessError as error:
        print(f"{Path(error.cmd[0]).name} failed with the exit code {error.returncode}", file=sys.stderr)
        return 1
    except (PolyshareError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())

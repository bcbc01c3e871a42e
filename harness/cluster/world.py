"""An embedded stack on this machine that runs its jobs on a cluster, with the runner `argo`."""

from __future__ import annotations

import base64
import contextlib
import copy
import importlib.metadata
import json
import os
import re
import signal
import socket
import sqlite3
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import yaml

from harness.cluster.images import Content, ImageRegistry
from harness.machines.machine import Machine
from harness.paths import HARNESS, ROOT
from polyshare.stack.folder.layout import write_json

FOLDER = ROOT / "infra" / "workflows"
_PACKAGES = ("httpx", "kubernetes", "msgspec", "pycryptodome", "rfc8785", "webencodings")  # of the steps of a job
SITE = "/usr/local/lib/python3.11/dist-packages"  # of Debian's Python


def kubectl(*arguments: str, stdin: str | None = None, check: bool = True) -> str:
    done = subprocess.run(
        ["kubectl", *arguments], input=stdin, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0 or not check, f"kubectl {arguments}: {done.stderr}"
    return done.stdout


def get(*arguments: str) -> Any:
    return json.loads(kubectl("get", "-o", "json", *arguments))


def manifests() -> Iterator[dict[str, Any]]:
    """The objects of infra/workflows."""
    for path in sorted(FOLDER.glob("*.yaml")):
        for document in yaml.safe_load_all(path.read_text()):
            yield from map(copy.deepcopy, document.get("items", [document]))


def documents(**parameters: str) -> Iterator[dict[str, Any]]:
    """The manifests of infra/workflows, with other parameter defaults.

    hostPath volumes belong to root and ignore fsGroup, so an init container changes their owner.
    """
    provisioners = {item["provisioner"] for item in get("storageclass")["items"]}
    for document in manifests():
        if document["kind"] == "WorkflowTemplate":
            for item in document["spec"]["arguments"]["parameters"]:
                item["value"] = parameters.get(item["name"].replace("-", "_"), item["value"])
            if "kubernetes.io/host-path" in provisioners:
                _change_owner(document["spec"])
        yield document


def _change_owner(spec: dict[str, Any]) -> None:
    for template in spec["templates"]:
        if template["name"] in ("perform", "main") and "container" in template:
            template["initContainers"] = [
                {
                    "name": "chown",
                    "image": "{{workflow.parameters.image}}",
                    "command": ["python", "-c", "import os; os.chown('/job', 65532, 65532)"],
                    "mirrorVolumeMounts": True,
                    "securityContext": {"runAsUser": 0, "runAsNonRoot": False},
                }
            ]


class Cluster:
    """A namespace with the workflow templates, and the images of its jobs."""

    def __init__(self, namespace: str, registry: ImageRegistry, base: str) -> None:
        self.namespace, self.registry, self.base = namespace, registry, base
        self.images = f"{namespace}/"  # own prefix in the registry, as nodes cache images by tag
        self.image = registry.push(f"{self.images}functions:1", base, _functions())

    def apply(self, **parameters: str) -> None:
        """Apply the manifests with these parameter values."""
        images = f"{self.registry.host}/{self.images}"
        parameters = {"image": self.image, "images": images, "patience": "60", **parameters}
        kubectl("-n", self.namespace, "apply", "-f", "-", stdin=yaml.safe_dump_all(documents(**parameters)))

    def get(self, *arguments: str) -> list[dict[str, Any]]:
        return list(get("-n", self.namespace, *arguments)["items"])

    def run_of(self, job: str) -> str | None:
        """The pod of a running job, if its container is running."""
        for pod in self.get("pods", "-l", f"polyshare.network=none,polyshare.job={job}"):
            if any("running" in status["state"] for status in pod["status"].get("containerStatuses", ())):
                return str(pod["metadata"]["name"])
        return None

    def settings(self, folder: Path) -> dict[str, str]:
        """Settings of functions outside the cluster: they log in as the runner's service account."""
        cluster = json.loads(kubectl("config", "view", "--raw", "--minify", "-o", "json"))["clusters"][0]["cluster"]
        ca, token = folder / "cluster-ca.crt", folder / "cluster-token"
        data = cluster.get("certificate-authority-data")
        ca.write_bytes(base64.b64decode(data) if data else Path(cluster["certificate-authority"]).read_bytes())
        token.write_text(kubectl("-n", self.namespace, "create", "token", "polyshare-runner", "--duration", "8h"))
        token.chmod(0o600)
        return {
            "runner": "argo",
            "runner_namespace": self.namespace,
            "runner_api": cluster["server"],
            "runner_token_file": str(token),
            "runner_ca_file": str(ca),
            "registries": f"http://{self.registry.host}",
        }


@contextlib.contextmanager
def gpus(count: int, node: str = "") -> Iterator[None]:
    """Have a node, or else the first, advertise GPUs. Jobs then get room for them, but no devices."""
    node = node or get("nodes")["items"][0]["metadata"]["name"]
    path = "/status/capacity/nvidia.com~1gpu"

    def patch(change: dict[str, str]) -> None:
        kubectl("patch", "node", node, "--subresource=status", "--type=json", "-p", json.dumps([change]))

    patch({"op": "add", "path": path, "value": str(count)})
    wait(lambda: get("node", node)["status"]["allocatable"].get("nvidia.com/gpu") == str(count))
    try:
        yield
    finally:
        patch({"op": "remove", "path": path})


class ClusterStack(Machine):
    """A stack whose functions and store are reachable from the cluster's pods at `address`."""

    def __init__(self, home: Path, cluster: Cluster, address: str) -> None:
        super().__init__(home)
        self.cluster, self.address = cluster, address
        self._closing = contextlib.ExitStack()

    def start(self) -> None:
        self.up()
        ports = self.state["ports"]
        for port in (ports["functions"], ports["weed_s3"]):
            self._closing.enter_context(forwarding(self.address, port))
        settings = json.loads(self.layout.settings.read_text())
        settings |= self.cluster.settings(self.home)
        settings["s3_endpoint"] = f"http://{self.address}:{ports['weed_s3']}"
        settings["functions_url"] = f"http://{self.address}:{ports['functions']}/{{function}}"
        write_json(self.layout.settings, settings)
        before = self.state["pids"]["functions"]
        os.kill(before, signal.SIGKILL)  # restart to read the new settings
        wait(lambda: self.state["pids"].get("functions", before) != before and self._serves())

    def _serves(self) -> bool:
        return self.polyshare("list", expect=None).returncode == 0

    def status(self, asset: str) -> dict[str, Any]:
        return dict(json.loads(self.polyshare("status", asset, "--json", expect=None).stdout or "{}"))

    def job_of(self, asset: str) -> str:
        with contextlib.closing(sqlite3.connect(self.layout.database)) as database:
            return str(database.execute("SELECT id FROM jobs WHERE asset = ?", (asset,)).fetchone()[0])

    def until(self, asset: str, *states: str, seconds: float = 240) -> dict[str, Any]:
        found: dict[str, Any] = {}

        def over() -> bool:
            nonlocal found
            found = self.status(asset)
            return found.get("state") in states

        wait(over, seconds, lambda: f"{asset} is not {states}: {json.dumps(found)[:3000]}")
        return found

    def clean(self) -> None:
        super().clean()
        self._closing.close()


def wait(condition: Callable[[], Any], seconds: float = 90, what: Callable[[], str] = lambda: "timed out") -> Any:
    until = time.monotonic() + seconds
    while not (value := condition()):
        assert time.monotonic() < until, what()
        time.sleep(0.5)
    return value


@contextlib.contextmanager
def forwarding(address: str, port: int) -> Iterator[None]:
    """Forward a port at another address of this machine to the same port at 127.0.0.1."""
    server = socket.create_server((address, port), backlog=64)

    def accept() -> None:
        while True:
            try:
                client, _ = server.accept()
            except OSError:
                return
            try:
                inner = socket.create_connection(("127.0.0.1", port), 10)
            except OSError:
                client.close()
                continue
            inner.settimeout(None)
            for one, other in ((client, inner), (inner, client)):
                threading.Thread(target=_pump, args=(one, other), daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()
    try:
        yield
    finally:
        server.close()


def _pump(source: socket.socket, target: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(1 << 16):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_WR)


def _functions() -> dict[str, Content]:
    """Our code and the packages that the job steps import, as in the image `functions`."""
    needed: set[str] = set()
    names = list(_PACKAGES)
    while names:
        name = re.sub(r"[-_.]+", "-", names.pop()).lower()
        if name not in needed:
            needed.add(name)
            with contextlib.suppress(importlib.metadata.PackageNotFoundError):  # for other systems or Pythons
                requirements = importlib.metadata.requires(name) or ()
                names += [re.split(r"[^\w.-]", text)[0] for text in requirements if "extra ==" not in text]
    files: dict[str, Content] = {
        f"{SITE}/polyshare": ROOT / "shared" / "polyshare",
        f"{SITE}/harness/attackers": HARNESS / "attackers",
        "/usr/local/bin/python": "/usr/bin/python3",
    }
    for module, owners in importlib.metadata.packages_distributions().items():
        if re.sub(r"[-_.]+", "-", owners[0]).lower() in needed:
            found = Path(str(importlib.metadata.distribution(owners[0]).locate_file(module)))
            found = found if found.exists() else found.with_suffix(".py")
            files[f"{SITE}/{found.name}"] = found
    return files

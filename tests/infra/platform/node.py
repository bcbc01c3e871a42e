"""The cluster's first node, prepared for a deployment: room on a small one, and volumes that apply fsGroup."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from harness.cluster.world import get, kubectl
from tests.infra.platform.progress import Progress

CLASS = "polyshare-test"
GPU_LABEL = "polyshare-test/gpu"  # of the nodes of the GPU type "labelled"
SMALL_GPU = "--gpus", "1", "--cpus", "1", "--memory", "1G"  # the defaults would not fit beside the platform
_VOLUMES = 110  # each job uses one up
_HOSTNAME = "kubernetes.io/hostname"


class Node:
    """`image` has a shell and busybox."""

    def __init__(self, image: str, progress: Progress) -> None:
        nodes = [node for node in get("nodes")["items"] if not node["spec"].get("taints")]
        self.is_small = len(nodes) == 1 and int(nodes[0]["status"]["capacity"]["cpu"]) < 4
        self.name, self.image, self._progress = nodes[0]["metadata"]["labels"][_HOSTNAME], image, progress
        self._folder = progress.get("volumes") or f"polyshare-test-{secrets.token_hex(4)}"

    def prepare(self) -> None:
        """Make room, and add the storage class CLASS with `local` volumes in the node's /var/tmp."""
        if self._progress.get("volumes"):
            return
        if self.is_small:
            self._make_room()
        self._shell(f"cd /host; for i in $(busybox seq 0 {_VOLUMES}); do busybox mkdir -p {self._folder}/$i; done")
        waits = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
        storage = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": CLASS}, **waits}
        volumes = [self._volume([self.name], str(number)) for number in range(_VOLUMES)]
        kubectl("apply", "-f", "-", stdin=_listed(storage, *volumes))
        self._progress.append("undo", ["delete", "storageclass", CLASS])
        self._progress.append("undo", ["delete", "--wait=false", "pv", "-l", CLASS])
        self._progress.set("volumes", self._folder)

    def restore(self) -> None:
        """Undo `prepare`."""
        for command in self._progress.get("undo"):
            kubectl(*command)
        self._shell(f"busybox rm -rf /host/{self._folder}")

    def _make_room(self) -> None:
        """One CoreDNS, no argo-server, and less CPU for Knative's proxies."""
        for namespace, name, replicas in (("kube-system", "coredns", 1), ("argo", "argo-server", 0)):
            if before := kubectl("-n", namespace, "get", "deploy", name, "-o=jsonpath={.spec.replicas}", check=False):
                self._progress.append("undo", ["-n", namespace, "scale", "deploy", name, f"--replicas={before}"])
                kubectl("-n", namespace, "scale", "deploy", name, f"--replicas={replicas}")
        config, key = ("-n", "knative-serving", "configmap", "config-deployment"), "queue-sidecar-cpu-request"
        if kubectl("get", *config, check=False):
            patch = "patch", *config, "--type=merge", "-p"
            self._progress.append("undo", [*patch, json.dumps({"data": {key: get(*config)["data"].get(key)}})])
            kubectl(*patch, json.dumps({"data": {key: "1m"}}))

    @contextmanager
    def volumes_of(self, spare: str, *, is_shared: bool) -> Iterator[None]:
        """Two volumes for a node on the same machine. Both nodes can mount shared ones, like network disks."""
        names = [f"spare-{secrets.token_hex(3)}" for _ in range(2)]
        self._shell(f"cd /host/{self._folder}; busybox mkdir {' '.join(names)}")
        with ExitStack() as undone:
            _create(undone, *(self._volume([spare, self.name] if is_shared else [spare], name) for name in names))
            yield

    @contextmanager
    def another(self, gpus: int) -> Iterator[str]:
        """A node with a volume, which only the scheduler knows. Its taint keeps away all pods but those of GPU jobs."""
        name = "polyshare-other"
        room = {"cpu": "8", "memory": "32Gi", "ephemeral-storage": "99Gi", "pods": "9", "nvidia.com/gpu": str(gpus)}
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {_HOSTNAME: name}}}
        node |= {"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}}
        with ExitStack() as undone:
            _create(undone, self._volume([name], "0"), node | {"status": {"capacity": room, "allocatable": room}})
            yield name

    def _volume(self, nodes: list[str], folder: str) -> dict[str, Any]:
        here = {"matchExpressions": [{"key": _HOSTNAME, "operator": "In", "values": nodes}]}
        spec = {
            "storageClassName": CLASS,
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/var/tmp/{self._folder}/{folder}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
        }
        metadata = {"name": f"{nodes[0]}-{self._folder}-{folder}", "labels": {CLASS: "true"}}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}

    def _shell(self, script: str) -> None:
        """Run a script as root, with the node's /var/tmp at /host."""
        container = {"name": "shell", "image": self.image, "command": ["sh", "-ec", script]}
        container |= {"securityContext": {"runAsUser": 0}, "volumeMounts": [{"name": "host", "mountPath": "/host"}]}
        spec = {"nodeSelector": {_HOSTNAME: self.name}, "restartPolicy": "Never", "containers": [container]}
        spec |= {"volumes": [{"name": "host", "hostPath": {"path": "/var/tmp"}}]}
        metadata = {"name": f"polyshare-shell-{secrets.token_hex(3)}", "namespace": "default"}
        with ExitStack() as undone:
            _create(undone, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
            done = "--for=jsonpath={.status.phase}=Succeeded"
            kubectl("-n", "default", "wait", done, "--timeout=110s", f"pod/{metadata['name']}")


def _listed(*items: dict[str, Any]) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})


def _create(undone: ExitStack, *items: dict[str, Any]) -> None:
    listed = _listed(*items)
    kubectl("create", "-f", "-", stdin=listed)
    undone.callback(kubectl, "delete", "--wait=false", "-f", "-", stdin=listed)

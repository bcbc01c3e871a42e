"""The cluster's first node, prepared for a deployment: room on a small one, and volumes that apply fsGroup."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any

from tests.support.cluster.world import get, kubectl

CLASS = "polyshare-test"
_VOLUMES = 40  # each job uses one up
_HOSTNAME = "kubernetes.io/hostname"


class Node:
    """`image` has a shell and busybox. Each change is undone by the ExitStack that it is given."""

    def __init__(self, image: str) -> None:
        nodes = get("nodes")["items"]
        self.is_small = len(nodes) == 1 and int(nodes[0]["status"]["capacity"]["cpu"]) < 4
        self._name, self.image = nodes[0]["metadata"]["labels"][_HOSTNAME], image
        self._folder = f"polyshare-test-{secrets.token_hex(4)}"

    def make_room(self, undone: ExitStack) -> None:
        """On a small node: one CoreDNS, no argo-server, and less CPU for Knative's proxies."""
        if not self.is_small:
            return
        for namespace, name, replicas in (("kube-system", "coredns", 1), ("argo", "argo-server", 0)):
            if before := kubectl("-n", namespace, "get", "deploy", name, "-o=jsonpath={.spec.replicas}", check=False):
                kubectl("-n", namespace, "scale", "deploy", name, f"--replicas={replicas}")
                undone.callback(kubectl, "-n", namespace, "scale", "deploy", name, f"--replicas={before}")
        config, key = ("-n", "knative-serving", "configmap", "config-deployment"), "queue-sidecar-cpu-request"
        if kubectl("get", *config, check=False):
            patch = "patch", *config, "--type=merge", "-p"
            undone.callback(kubectl, *patch, json.dumps({"data": {key: get(*config)["data"].get(key)}}))
            kubectl(*patch, json.dumps({"data": {key: "1m"}}))

    def add_volumes(self, undone: ExitStack) -> None:
        """The storage class CLASS, with `local` volumes in the node's /var/tmp."""
        self._shell(f"cd /host; for i in $(busybox seq 0 {_VOLUMES}); do busybox mkdir -p {self._folder}/$i; done")
        undone.callback(self._shell, f"busybox rm -rf /host/{self._folder}")
        waits = {"provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer"}
        storage = {"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": CLASS}, **waits}
        _create(undone, storage, *(self._volume(self._name, number) for number in range(_VOLUMES)))

    @contextmanager
    def another(self, gpus: int) -> Iterator[str]:
        """A node with a volume, which only the scheduler knows. Its taint keeps away all pods but those of GPU jobs."""
        name = "polyshare-other"
        room = {"cpu": "8", "memory": "32Gi", "ephemeral-storage": "99Gi", "pods": "9", "nvidia.com/gpu": str(gpus)}
        node = {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": {_HOSTNAME: name}}}
        node |= {"spec": {"taints": [{"key": "gpu", "effect": "NoSchedule"}]}}
        with ExitStack() as undone:
            _create(undone, self._volume(name, 0), node | {"status": {"capacity": room, "allocatable": room}})
            yield name

    def _volume(self, node: str, number: int) -> dict[str, Any]:
        here = {"matchExpressions": [{"key": _HOSTNAME, "operator": "In", "values": [node]}]}
        spec = {
            "storageClassName": CLASS,
            "capacity": {"storage": "20Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": f"/var/tmp/{self._folder}/{number}"},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
        }
        metadata = {"name": f"{node}-{self._folder}-{number}"}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}

    def _shell(self, script: str) -> None:
        """Run a script as root, with the node's /var/tmp at /host."""
        container = {"name": "shell", "image": self.image, "command": ["sh", "-ec", script]}
        container |= {"securityContext": {"runAsUser": 0}, "volumeMounts": [{"name": "host", "mountPath": "/host"}]}
        spec = {"nodeSelector": {_HOSTNAME: self._name}, "restartPolicy": "Never", "containers": [container]}
        spec |= {"volumes": [{"name": "host", "hostPath": {"path": "/var/tmp"}}]}
        metadata = {"name": f"polyshare-shell-{secrets.token_hex(3)}", "namespace": "default"}
        with ExitStack() as undone:
            _create(undone, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
            done = "--for=jsonpath={.status.phase}=Succeeded"
            kubectl("-n", "default", "wait", done, "--timeout=110s", f"pod/{metadata['name']}")


def _create(undone: ExitStack, *items: dict[str, Any]) -> None:
    listed = json.dumps({"apiVersion": "v1", "kind": "List", "items": items})
    kubectl("create", "-f", "-", stdin=listed)
    undone.callback(kubectl, "delete", "--wait=false", "-f", "-", stdin=listed)

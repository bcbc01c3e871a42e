"""Runs shell scripts in short-lived pods, in a temporary namespace with restricted Pod Security."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import EVENTS, PODS, KubernetesApi, Object, kind
from polyshare.core.waiting import polls
from polyshare.errors import PolyshareError
from polyshare.stack.doctor.attempt import ProbeFailed

if TYPE_CHECKING:
    from kubernetes.dynamic import Resource

USER = 65532  # also the group, and the fsGroup
_NAMESPACES = kind("v1", "namespaces", namespaced=False)
_ACCOUNTS = kind("v1", "serviceaccounts")
_POD_SECONDS = 180  # an autoscaler may have to add a node first
_LIFETIME_SECONDS = 900  # pods end even if this process is killed
_POLL_SECONDS = 0.5
_PULL_FAILURES = ("ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull")
_OTHER_IMAGE = "give --probe-image an image that has the program busybox, and that the nodes can pull"
_RESOURCES = {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}}


class Probes:
    """Creates test pods and other objects in a temporary namespace.

    The namespace is created with the first object, and `clean_up` deletes it. Methods raise ProbeFailed.
    """

    def __init__(self, cluster: KubernetesApi, image: str) -> None:
        self.api = cluster.at(f"polyshare-doctor-{secrets.token_hex(4)}")
        self._image = image
        self._has_namespace = False

    def create(self, resource: Resource, object_kind: str, name: str, spec: Object) -> None:
        """Create an object, such as `create(PODS, "Pod", "server", spec)`."""
        metadata = {"name": name, "labels": {"probe": name}}
        body = {"apiVersion": resource.group_version, "kind": object_kind, "metadata": metadata, "spec": spec}
        try:
            self._make_namespace()
            self.api.create(resource, body)
        except PolyshareError as error:
            advice = "use an account that can create a namespace, and objects in it"
            raise ProbeFailed(error.message, advice) from error

    def start(
        self, name: str, script: str, environ: Mapping[str, object] = {}, claim: str = "", preferred_label: str = ""
    ) -> None:
        """Start a pod with the label `probe: NAME`, if possible on a node that has the preferred label.

        The claim's volume is at /data.
        """
        container: Object = {
            "name": "probe",
            "image": self._image,
            "command": ["busybox", "sh", "-c", f"exec >/dev/termination-log\n{script}"],
            "env": [{"name": key, "value": str(value)} for key, value in environ.items()],
            "resources": _RESOURCES,
            "securityContext": {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            },
        }
        identity = {"runAsNonRoot": True, "runAsUser": USER, "runAsGroup": USER, "fsGroup": USER}
        spec: Object = {
            "containers": [container],
            "restartPolicy": "Never",
            "activeDeadlineSeconds": _LIFETIME_SECONDS,
            "terminationGracePeriodSeconds": 1,
            "serviceAccountName": "probe",
            "automountServiceAccountToken": False,
            "nodeSelector": {"kubernetes.io/os": "linux"},
            "securityContext": identity | {"seccompProfile": {"type": "RuntimeDefault"}},
        }
        if claim:
            container["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
            spec["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        if preferred_label:
            has_label = {"matchExpressions": [{"key": preferred_label, "operator": "Exists"}]}
            preferences = [{"weight": 100, "preference": has_label}]
            spec["affinity"] = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferences}}
        self.create(PODS, "Pod", name, spec)

    def address(self, name: str) -> str:
        """The IP address of a pod, when it runs."""
        status = self._wait(name, lambda status: status.get("phase") == "Running" and "podIP" in status)
        return str(status["podIP"])

    def results(self, name: str) -> dict[str, str]:
        """The lines `KEY=VALUE` that a pod's script printed, when it has ended."""
        status = self._wait(name, lambda status: status.get("phase") == "Succeeded")
        lines = _state(status, "terminated").get("message", "").splitlines()
        return dict(line.split("=", 1) for line in lines if "=" in line)

    def last_event(self, name: str) -> str:
        """The message of the newest event of the objects with this name; of the newest warning if there is one."""
        events = self.api.list(EVENTS, fields=f"involvedObject.name={name}")
        events.sort(key=lambda event: (event.get("type") == "Warning", event["metadata"]["creationTimestamp"]))
        return str(events[-1].get("message", "")) if events else "it has no events"

    def clean_up(self) -> list[Finding]:
        """Delete the namespace with all its objects. Returns a problem if that fails."""
        if not self._has_namespace:
            return []
        try:
            self.api.delete(_NAMESPACES, self.api.namespace)
        except PolyshareError as error:
            return [Finding("clean-up", False, error.message, f"kubectl delete namespace {self.api.namespace}")]
        return []

    def _make_namespace(self) -> None:
        if self._has_namespace:
            return
        labels = {"app.kubernetes.io/name": "polyshare-doctor", "pod-security.kubernetes.io/enforce": "restricted"}
        metadata = {"name": self.api.namespace, "labels": labels}
        self._has_namespace = True  # before the request, which an interruption does not undo
        try:
            self.api.create(_NAMESPACES, {"apiVersion": "v1", "kind": "Namespace", "metadata": metadata})
        except PolyshareError:
            self._has_namespace = False
            raise
        # The account `default` appears only later, and pods are refused until then.
        self.api.create(_ACCOUNTS, {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "probe"}})

    def _wait(self, name: str, is_done: Callable[[Object], bool]) -> Object:
        for _ in polls(_POD_SECONDS, _POLL_SECONDS):
            status: Object = (self.api.get(PODS, name) or {}).get("status", {})
            if is_done(status):
                return status
            self._raise_if_failed(name, status)
        message = f"the pod {name} is not done after {_POD_SECONDS} s: {self.last_event(name)}"
        raise ProbeFailed(message, "check that a node is ready and has room")

    def _raise_if_failed(self, name: str, status: Object) -> None:
        waiting = _state(status, "waiting")
        if waiting.get("reason") in _PULL_FAILURES:
            raise ProbeFailed(f"the image {self._image} can't be pulled: {waiting.get('message')}", _OTHER_IMAGE)
        if status.get("phase") == "Failed":
            ended = _state(status, "terminated")
            cause = ended.get("message") or status.get("message") or f"exit code {ended.get('exitCode')}"
            raise ProbeFailed(f"the pod {name} failed: {cause.strip()}", _OTHER_IMAGE)


def _state(status: Object, name: str) -> Object:
    """The details of the container's state, if it is the named one."""
    containers = status.get("containerStatuses") or [{}]
    return dict(containers[0].get("state", {}).get(name, {}))

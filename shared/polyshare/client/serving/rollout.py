"""`serve --knative --apply`: creates or updates the Knative Service, and waits for its new revision.

The Service and its status are the typed models of `cloudcoil-models-knative-serving`. The requests go through
Kubernetes's official client, because cloudcoil's own has no server-side apply, and reads only simple kubeconfigs.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime

from polyshare.core.advice.installing import install_extra
from polyshare.core.waiting import polls
from polyshare.errors import Conflict, Misconfigured, Unavailable

try:
    from cloudcoil.models.knative_serving.serving.v1 import Condition, Service, ServiceStatus
except ImportError as error:
    raise Misconfigured(f"--apply needs Knative's client: {install_extra('knative')}") from error

from polyshare.core.transport.kubernetes import PODS, KubernetesApi, Object, kind

_SERVING = "serving.knative.dev/v1"
_SERVICES = kind(_SERVING, "services")
_CONFIG_MAPS = kind("v1", "configmaps")
_APPLIED_AT = "polyshare/applied-at"
_WAIT_SECONDS = 660  # by default, Knative itself gives up after 600
_PAUSE_SECONDS = 0.5
_RESTARTS = 2  # of a container, after which it counts as failed
_LOG_BYTES = 256 * 1024  # to read from the start of a pod's log; later lines are about requests
_NO_MODEL = b"can't get the current version"  # in the server's log
_HAS_MODEL = re.compile(rb'"message": ?"using ')
_SETTLING_SECONDS = 2  # a condition can be false for a moment while Knative's controllers catch up with each other


@dataclass(frozen=True, slots=True)
class ReadyService:
    """A Service whose newest revision answers at `url`."""

    name: str
    namespace: str
    revision: str
    url: str


def apply_rollout(
    config_map: Object,
    service: Object,
    namespace: str | None,
    say: Callable[[str], None],
    seconds: float = _WAIT_SECONDS,
) -> ReadyService:
    """Apply the objects of `knative_objects` to the kubeconfig's cluster; by default in its context's namespace.

    The revision is ready once a pod has downloaded and verified the model, or knows that it is revoked.
    Raises Conflict with the reason for a revocation or a failed revision, and Unavailable if it is not ready in time.
    """
    cluster = KubernetesApi.of_kubeconfig(namespace)
    if "services" not in cluster.served(_SERVING):
        raise Misconfigured(f"the cluster {cluster.server} has no Knative Serving: install it, or set KUBECONFIG")
    wanted = _with_new_revision(service)
    say(f"applying the Service {wanted.name} in the namespace {cluster.namespace} of {cluster.server}")
    cluster.apply(_CONFIG_MAPS, config_map)
    cluster.apply(_SERVICES, wanted.model_dump(mode="json", by_alias=True, exclude_unset=True))
    return _wait(cluster, str(wanted.name), say, seconds)


def _with_new_revision(described: Object) -> Service:
    """The Service with the current time in its template, which makes Knative create a new revision.

    Without a new revision, a corrected Secret would have no effect.
    """
    service = Service.model_validate(described)
    assert service.spec
    assert service.spec.template
    metadata = service.spec.template.metadata
    assert metadata
    metadata.annotations = {**(metadata.annotations or {}), _APPLIED_AT: datetime.now(UTC).isoformat()}
    return service


def _wait(cluster: KubernetesApi, name: str, say: Callable[[str], None], seconds: float) -> ReadyService:
    state = ""
    problem = ""  # Knative removes the pods of a failed revision, and so their logs
    last_without_failure = time.monotonic()
    for _ in polls(seconds, _PAUSE_SECONDS):
        status = _current_status(cluster, name)
        ready = _condition(status, "Ready")
        pods = _pods(cluster, status.latest_created_revision_name)
        if ready.status == "True":
            if not pods:
                say("can't see the Service's pods, so a recall would go unnoticed: check its route /readyz")
            if recall := _why_no_model(cluster, pods):
                raise Conflict(f"the Service {name} is ready, but answers 503:", recall)
            return ReadyService(name, cluster.namespace, str(status.latest_ready_revision_name), str(status.url))
        problem = _why_no_model(cluster, pods) or problem
        failure = _failure(status) or _crash(pods)
        if failure is None:
            last_without_failure = time.monotonic()
        elif time.monotonic() - last_without_failure >= _SETTLING_SECONDS:
            raise _failed(name, status, failure, problem)
        reason = problem or ready.message
        if reason and ready.status == "Unknown" and reason != state:
            state = reason
            say(f"waiting: {state}")
    raise Unavailable(f"the Service {name} is not ready after {seconds:g} s: {state or 'Knative reports no reason'}")


def _current_status(cluster: KubernetesApi, name: str) -> ServiceStatus:
    """The Service's status. It is empty while Knative's last report is about an earlier template."""
    found = cluster.get(_SERVICES, name)
    if found is None:
        raise Conflict(f"the Service {name} was deleted before it was ready")
    status = ServiceStatus.model_validate(found.get("status") or {})
    is_current = status.observed_generation == found["metadata"]["generation"]
    return status if is_current else ServiceStatus()


def _condition(status: ServiceStatus, name: str) -> Condition:
    found = (condition for condition in status.conditions or () if condition.type == name)
    return next(found, Condition(type=name, status="Unknown"))


def _failure(status: ServiceStatus) -> Condition | None:
    """The revision's failure, or else the route's. While a revision starts, the route can still show an old one."""
    revision = _condition(status, "ConfigurationsReady")
    route = _condition(status, "RoutesReady")
    if revision.status == "False":
        return revision
    if revision.status == "True" and route.status == "False":
        return route
    return None


def _pods(cluster: KubernetesApi, revision: str | None) -> list[Object]:
    if revision is None:
        return []
    try:
        return cluster.list(PODS, f"serving.knative.dev/revision={revision}")
    except Unavailable:  # the account need not be allowed to list pods
        return []


def _why_no_model(cluster: KubernetesApi, pods: list[Object]) -> str:
    """The reason why a pod has no model, or "". Such a server keeps trying, and only its log has the reason."""
    for pod in pods:
        server = pod["spec"]["containers"][0]["name"]
        with suppress(Unavailable, ValueError):  # the log is unreadable, or the line is no JSON
            log = b"".join(cluster.log(pod["metadata"]["name"], server, limitBytes=_LOG_BYTES))
            failures = [line for line in log.splitlines() if _NO_MODEL in line]
            if failures and not _HAS_MODEL.search(log):
                return f"the pod {json.loads(failures[-1])['message']}"
    return ""


def _crash(pods: list[Object]) -> Condition | None:
    """A failed condition if a pod's server keeps exiting, or else None.

    If the server runs for some seconds before each exit, Knative itself reports that only after ten minutes.
    """
    for pod in pods:
        for container in pod["status"].get("containerStatuses", ()):
            ended = container["lastState"].get("terminated")
            if ended and container["restartCount"] >= _RESTARTS:
                return Condition(type="Ready", status="False", reason=ended.get("reason"), message=ended.get("message"))
    return None


def _failed(name: str, status: ServiceStatus, failure: Condition, problem: str) -> Conflict:
    """The error for a failed Service. If the server has exited, Knative's message ends with its last log lines."""
    lines = (failure.message or "").strip().splitlines()
    if problem:
        lines.append(problem)
    earlier = status.latest_ready_revision_name
    if earlier and earlier != status.latest_created_revision_name:
        lines.append(f"the earlier revision {earlier} keeps the traffic")
    return Conflict(f"the Service {name} failed ({failure.reason}):", *lines)

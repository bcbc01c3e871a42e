"""`polyshare doctor --cluster` after `terraform apply`: finds the parts that are not ready, and how to fix them.

It runs on the operator's machine, and changes nothing but a temporary Job, which checks database, store and ledger.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from polyshare.core import events
from polyshare.core.advice.finding import Finding
from polyshare.core.transport.kubernetes import PODS, SECRETS, AccountRefused, KubernetesApi, Object, kind
from polyshare.registry.web import FUNCTIONS
from polyshare.stack.doctor.api_server import check_steps_policy
from polyshare.stack.doctor.attempt import attempt
from polyshare.stack.doctor.cluster_access import EarlierResults, deployed_functions, environ
from polyshare.stack.doctor.cluster_controllers import controllers, kinds
from polyshare.stack.doctor.cluster_gpus import NODES, describe_gpus
from polyshare.stack.doctor.cluster_processors import compare_with_pods
from polyshare.stack.doctor.cluster_queues import check_argo, check_limits, check_namespace
from polyshare.stack.doctor.cluster_servers import servers
from polyshare.stack.doctor.cluster_volumes import check_volumes
from polyshare.stack.doctor.forward import readiness

Check = Callable[[EarlierResults], Iterator[Finding]]
_REVISIONS = kind("serving.knative.dev/v1", "revisions")
_BROKERS = kind("eventing.knative.dev/v1", "brokers")
_TRIGGERS = kind("eventing.knative.dev/v1", "triggers")
_TIMERS = kind("sources.knative.dev/v1", "pingsources")
_WORKFLOW_TEMPLATES = kind("argoproj.io/v1alpha1", "workflowtemplates")
_REVISION = "serving.knative.dev/revision"  # the label of a function's pods
_DEFAULT_PORT = 8080
_OWNER = "polyshare-ledger-owner"  # the Secret that operators delete once the contracts exist
_TEMPLATES = ("polyshare-ingest", "polyshare-train", "polyshare-translate")
_WAITING = {  # why a container does not start → what to do
    "ImagePullBackOff": "push the image, or give the service account a pull secret",
    "ErrImagePull": "push the image, or give the service account a pull secret",
    "InvalidImageName": "correct the image's name",
    "CreateContainerConfigError": "create the Secret or ConfigMap that it mounts",
    "CrashLoopBackOff": "read its log",
}


def examine_deployment(cluster: KubernetesApi) -> list[Finding]:
    """All checks, foundations first. Raises nothing: a check that fails is a finding."""
    seen = EarlierResults(cluster)
    foundations: list[Check] = [kinds, controllers, _functions, _broker, _triggers, _timer, _templates]
    findings: list[Finding] = []
    for check in [*foundations, _api_server, _queues, _gpus, _processors, _pods, _volumes, servers]:
        findings += attempt(check.__name__.strip("_").replace("_", " "), check(seen))
    return findings


def is_deployed(cluster: KubernetesApi) -> bool:
    """Whether the namespace has a function or a pod of polyshare."""
    if "services" in cluster.served("serving.knative.dev/v1") and deployed_functions(cluster):
        return True
    return bool(cluster.list(PODS, "app.kubernetes.io/part-of=polyshare", metadata=True))


def _functions(seen: EarlierResults) -> Iterator[Finding]:
    seen.pods = [pod for pod in seen.cluster.list(PODS) if "deletionTimestamp" not in pod["metadata"]]
    seen.services = deployed_functions(seen.cluster)
    revisions = {r["metadata"]["name"]: r for r in seen.cluster.list(_REVISIONS)}
    for function in FUNCTIONS:
        if function not in seen.services:
            advice = f"apply the Terraform module to namespace {seen.cluster.namespace}, or give --namespace"
            yield Finding(f"function {function}", False, "no Knative Service has it as FUNCTION_TARGET", advice)
        else:
            yield _function(seen, function, seen.services[function], revisions)


def _function(seen: EarlierResults, function: str, service: Object, revisions: Mapping[str, Object]) -> Finding:
    name, status = service["metadata"]["name"], service.get("status") or {}
    newest, ready = status.get("latestCreatedRevisionName", ""), status.get("latestReadyRevisionName")
    pods = [pod for pod in seen.pods if pod["metadata"].get("labels", {}).get(_REVISION) == newest]
    log = f"kubectl -n {seen.cluster.namespace} logs -l {_REVISION}={newest} --all-containers --tail=20"
    fault = _fault_of_pods(seen, pods, log) or _fault_of_service(seen, service, revisions.get(newest), log)
    if fault is None:
        running = sum(pod["status"].get("phase") == "Running" for pod in pods)
        counted = "1 pod" if running == 1 else f"{running or 'no'} pods"
        return Finding(f"function {function}", True, f"{newest}, {counted}")
    why, advice = fault
    if ready and ready != newest:
        why += f"; {ready} still serves"
    return Finding(f"function {function}", False, f"service {name}: {why}", advice)


def _fault_of_pods(seen: EarlierResults, pods: Sequence[Object], log: str) -> tuple[str, str] | None:
    """Why a function's pod is not ready, and the remedy. `log` is the command that prints its log."""
    for pod in pods:
        if waits := _waits_for(seen, pod):
            return waits, f"fix this dependency; {log}"
    for pod in pods:
        if stuck := _stuck(pod):
            why, advice = stuck
            return why, f"{advice}; {log}"
    return None


def _fault_of_service(
    seen: EarlierResults, service: Object, revision: Object | None, log: str
) -> tuple[str, str] | None:
    """Why a service or its newest revision is not ready, and the remedy."""
    unready = _unready(service)
    if not unready:
        return None
    if secret := _missing_secret(seen, service):
        return f"it mounts {secret}, which does not exist", f"create {secret}"
    if revision is None or not _unready(revision):
        return unready, log
    why = f"revision {revision['metadata']['name']}: {_unready(revision)}"
    if "image" in why.lower() and "fetch" in why.lower():
        return why, "push the image to a registry that nodes and Knative's controller reach, and name it by digest"
    if _missed_deadline(revision):
        return why, "run terraform apply again: it replaces a revision that did not start in time"
    return why, log


def _broker(seen: EarlierResults) -> Iterator[Finding]:
    brokers = seen.cluster.list(_BROKERS)
    if not brokers:
        yield Finding("broker", False, "does not exist", "apply the Terraform module")
    for broker in brokers:
        advice = "check Knative Eventing's controllers above, and the broker's config"
        yield _ready(f"broker {broker['metadata']['name']}", broker, advice)


def _triggers(seen: EarlierResults) -> Iterator[Finding]:
    triggers = seen.cluster.list(_TRIGGERS)
    for event, subscribers in events.ROUTES.items():
        for function in subscribers:
            name = f"trigger {event} → {function}"
            found = [t for t in triggers if _selects(t, event) and _leads_to(t["spec"]["subscriber"], seen, function)]
            if found:
                yield _ready(name, found[0], "fix its broker and its subscriber, which are listed above")
            elif event not in (events.SWEEP_DUE, events.INBOX_CHANGED):  # sources may send those directly
                advice = "apply the Terraform module; until then sweep does this work, more slowly"
                yield Finding(name, False, "does not exist", advice)


def _timer(seen: EarlierResults) -> Iterator[Finding]:
    sources = seen.cluster.list(_TIMERS)
    mine = [source for source in sources if _leads_to(source["spec"].get("sink") or {}, seen, "sweep")]
    brokered = [
        source for source in sources if (source["spec"].get("sink") or {}).get("ref", {}).get("kind") == "Broker"
    ]
    if not mine + brokered:
        yield Finding("timer of sweep", False, "no PingSource sends to it", "apply the Terraform module")
    for source in mine or brokered:
        yield _ready("timer of sweep", source, "check Knative Eventing's deployment pingsource-mt-adapter")


def _templates(seen: EarlierResults) -> Iterator[Finding]:
    namespace = _jobs_namespace(seen)
    names = {template["metadata"]["name"] for template in seen.cluster.at(namespace).list(_WORKFLOW_TEMPLATES)}
    for name in _TEMPLATES:
        advice = f"kubectl -n {namespace} apply -f infra/workflows"
        yield Finding(
            f"workflow template {name}", name in names, "exists" if name in names else "does not exist", advice
        )


def _api_server(seen: EarlierResults) -> Iterator[Finding]:
    try:
        yield check_steps_policy(seen.cluster.at(_jobs_namespace(seen)))
    except AccountRefused as error:
        yield _skipped("NetworkPolicy steps", error)


def _queues(seen: EarlierResults) -> Iterator[Finding]:
    settings = environ(seen.services.get("run_job", {}))
    jobs = seen.cluster.at(_jobs_namespace(seen))
    try:
        yield from check_limits(jobs, seen.cluster.list(NODES), settings)
        yield from check_argo(seen.cluster, settings)
        yield from check_namespace(jobs)
    except AccountRefused as error:
        yield _skipped("queues", error)


def _gpus(seen: EarlierResults) -> Iterator[Finding]:
    try:
        yield from describe_gpus(seen.cluster.list(NODES))
    except AccountRefused as error:
        yield _skipped("GPUs", error)


def _processors(seen: EarlierResults) -> Iterator[Finding]:
    try:
        yield from compare_with_pods(seen.cluster, seen.cluster.list(NODES), seen.pods)
    except AccountRefused as error:
        yield _skipped("processors", error)


def _volumes(seen: EarlierResults) -> Iterator[Finding]:
    try:
        yield from check_volumes(seen.cluster, seen.pods)
    except AccountRefused as error:
        yield _skipped("volumes", error)


def _skipped(what: str, error: AccountRefused) -> Finding:
    """Returns the warning for a check that the account has no right to run. The other checks still run."""
    return Finding(what, True, f"not checked: {error.message}", "give the account this right", warning=True)


def _jobs_namespace(seen: EarlierResults) -> str:
    return environ(seen.services.get("run_job", {})).get("POLYSHARE_RUNNER_NAMESPACE") or seen.cluster.namespace


def _pods(seen: EarlierResults) -> Iterator[Finding]:
    """Pods that are not functions: ledger nodes, database, store."""
    for pod in seen.pods:
        labels = pod["metadata"].get("labels") or {}
        if labels.get("app.kubernetes.io/part-of") != "polyshare" or _REVISION in labels:
            continue
        if pod["status"].get("phase") == "Succeeded":
            continue
        if labels.get("app") == "ledger-deploy" and seen.cluster.get(SECRETS, _OWNER) is None:
            continue  # after an upgrade, it never starts without the key; the check of the ledger covers the contracts
        yield _pod(seen, pod)


def _pod(seen: EarlierResults, pod: Object) -> Finding:
    name, status = pod["metadata"]["name"], pod["status"]
    why = f"is {status.get('phase', 'unknown')}, and not ready"
    advice = f"kubectl -n {seen.cluster.namespace} describe pod {name}"
    if stuck := _stuck(pod):
        why, advice = stuck[0], f"{stuck[1]}; {advice}"
    is_ready = any(one["type"] == "Ready" and one["status"] == "True" for one in status.get("conditions") or ())
    return Finding(f"pod {name}", is_ready, "ready" if is_ready else why, advice)


def _ready(name: str, resource: Object, advice: str) -> Finding:
    unready = _unready(resource)
    return Finding(name, not unready, unready or "ready", advice)


def _unready(resource: Object) -> str:
    """Why a Knative resource is not ready; empty if it is."""
    conditions = {c["type"]: c for c in (resource.get("status") or {}).get("conditions") or ()}
    ready = conditions.get("Ready")
    if ready is None:
        return "it has no status: check that its controller is running"
    if ready["status"] == "True":
        return ""
    untrue = [c for c in (ready, *conditions.values()) if c["status"] != "True"]
    cause = next((c for c in untrue if c.get("message")), ready)
    return f"{cause.get('reason') or 'not ready'}: {cause.get('message') or 'it is being created'}"


def _missed_deadline(revision: Object) -> bool:
    conditions = revision.get("status", {}).get("conditions") or ()
    return any(condition.get("reason") == "ProgressDeadlineExceeded" for condition in conditions)


def _waits_for(seen: EarlierResults, pod: Object) -> str | None:
    """The reason that a running function gives for not being ready."""
    statuses = pod["status"].get("containerStatuses") or ()
    if all(status["ready"] for status in statuses):
        return None
    running = [status["name"] for status in statuses if "running" in (status.get("state") or {})]
    own = [name for name in running if name != "queue-proxy"]  # Knative's sidecar
    if not own:
        return None
    answer = readiness(seen.cluster, pod["metadata"]["name"], _port_of(pod, own[0]))
    return answer if answer and answer != "ready" else None


def _port_of(pod: Object, container: str) -> int:
    for one in pod["spec"]["containers"]:
        if one["name"] == container and one.get("ports"):
            return int(one["ports"][0]["containerPort"])
    return _DEFAULT_PORT


def _missing_secret(seen: EarlierResults, service: Object) -> str | None:
    """A Secret that a service mounts and that does not exist."""
    for volume in service["spec"]["template"]["spec"].get("volumes") or ():
        secret = volume.get("secret") or {}
        name = secret.get("secretName")
        if name and not secret.get("optional") and seen.cluster.get(SECRETS, name) is None:
            return f"Secret {seen.cluster.namespace}/{name}"
    return None


def _stuck(pod: Object) -> tuple[str, str] | None:
    """Why a pod's container does not start or keeps failing, and what to do; None if it runs."""
    for container in pod["status"].get("containerStatuses") or pod["status"].get("initContainerStatuses") or ():
        waiting = (container.get("state") or {}).get("waiting") or {}
        if waiting.get("reason") in _WAITING:
            ended = (container.get("lastState") or {}).get("terminated") or {}
            message = ended.get("message") or waiting.get("message") or ""
            code = f", exit code {ended['exitCode']}" if "exitCode" in ended else ""
            found = f"{container['name']} is in {waiting['reason']}{code}: {message.strip()[:300]}"
            return found, _WAITING[waiting["reason"]]
    for condition in pod["status"].get("conditions") or ():
        if condition["type"] == "PodScheduled" and condition["status"] == "False":
            return f"no node has room: {condition.get('message', '')}", "add a node, or lower its requests"
    return None


def _selects(trigger: Object, event: str) -> bool:
    return ((trigger["spec"].get("filter") or {}).get("attributes") or {}).get("type", "") in ("", event)


def _leads_to(destination: Object, seen: EarlierResults, function: str) -> bool:
    service = seen.services.get(function)
    return service is not None and (destination.get("ref") or {}).get("name") == service["metadata"]["name"]

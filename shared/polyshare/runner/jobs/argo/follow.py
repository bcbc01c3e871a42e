"""Follow a run that is a Kubernetes Job: report its log while it runs, and in the end why it ended."""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.core.domain.job import NO_ROOM
from polyshare.core.domain.progress_bars import collapse
from polyshare.core.transport.kubernetes import EVENTS, JOBS, PODS, KubernetesApi, Object, condition_of, unix_time
from polyshare.core.waiting import polls
from polyshare.errors import Unavailable
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.jobs.argo.pod import OFFLINE, RUN, RUNS, Disrupted
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import NO_PROGRAM, Finished, Status, ignore_log, never
from polyshare.runner.sandbox.supervision.log import JobLog

_POLL, _SLOWEST_POLL = 0.5, 5.0  # seconds; the interval grows with the run's duration
_PASSED_DEADLINE = 1  # seconds; a pod that gets this deadline is ended at once
_TAIL_BYTES = 16 * 1024
_LOG_FILE_BYTES = 10 * 1024**2  # a kubelet's default
_IMAGE_PROBLEMS = ("ErrImagePull", "ImagePullBackOff", "RegistryUnavailable", "InvalidImageName", "ErrImageNeverPull")
_PERMANENT = ("InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError")
# The scheduler's message when no node could take the pod, even if nothing else ran there.
_TOO_LARGE = re.compile(r"preemption: 0/(\d+) nodes are available: \1 Preemption is not helpful")
_PREEMPTION = "preemption: "  # starts the part of the scheduler's message about evicting other pods
_CORDONED = "were unschedulable"  # in the scheduler's message, for nodes that may be back soon
_GROWTH = 60.0  # seconds within which an autoscaler says that it adds a node
_GROWS = ("TriggeredScaleUp", "Nominated")  # the events that say so: of the Cluster Autoscaler, and of Karpenter


class NeverStarted(Disrupted):
    """The run did not begin, so it has no new checkpoints."""


@dataclass(frozen=True, slots=True)
class PodOutcome:
    """The result of a run, its machine, and the pod that has its log."""

    finished: Finished
    pod: str = ""
    machine: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class StartProblem:
    """The reason that keeps a run from starting."""

    text: str
    # Whether to wait without a time limit: a job that was registered before an upgrade must not get lost.
    is_awaited: bool = False
    lacks_node: bool = False
    is_busy: bool = False  # it would start if other work ended


def follow(
    api: KubernetesApi,
    name: str,
    limits: Limits,
    patience: float,
    *,
    cancelled: Callable[[], bool],
    on_wait: Callable[[str], None],
    on_log: Callable[[str], None] = ignore_log,
    on_stage: Callable[[str], None] = ignore_log,
    is_bound: bool = True,
    has_fitted: bool = False,
    may_move: bool = False,
    images: str = "",
    stopping: Callable[[], bool] = never,
) -> PodOutcome:
    """Wait until the Kubernetes Job `name` has ended. Raises Disrupted if it must run again.

    When its time is up or it is `stopping`, the run gets SIGTERM and its grace period. When it is `cancelled`, this
    function returns, and the caller deletes the Job. `on_stage` gets "waiting" and "running".

    While the run can't start, `on_wait` gets the reason. The run fails with that reason after `patience` seconds, or
    after a minute if no node could ever take it and the cluster has not grown. If only other work is in its way, it
    never fails: it waits for our other runs, and is otherwise disrupted, so that the jobs behind it get their turn. It
    waits without limit for Kueue, and for the image of an earlier release's environment. `images` is the prefix of the
    environments' images.

    `is_bound` means that the run's volume ties it to one zone. If it gets no node there, it is disrupted instead of
    failing, because another zone may have room. `has_fitted` means that an earlier attempt got a node. The run then
    never counts as too large, because that node may return. With `may_move`, the run waits only a minute for other work
    on its node, because the next attempt can use any node.
    """
    reports = on_wait, on_log, on_stage
    watch = _Watch(api, name, limits, patience, *reports, is_bound, has_fitted, may_move, images, stopping)
    answered = time.monotonic()
    while not cancelled():
        try:
            if (outcome := watch.poll()) is not None:
                return outcome
            answered = time.monotonic()
        except Disrupted:
            raise
        except Unavailable:
            if time.monotonic() - answered > patience:
                raise
        time.sleep(min(_SLOWEST_POLL, _POLL + watch.seconds() / 60))
    return PodOutcome(Finished("cancelled", "it was cancelled", None, 0, 0, 0))


@dataclass(slots=True)
class _Watch:
    """The state of `follow` between its polls."""

    api: KubernetesApi
    name: str
    limits: Limits
    patience: float
    on_wait: Callable[[str], None]
    on_log: Callable[[str], None]
    on_stage: Callable[[str], None]
    is_bound: bool
    has_fitted: bool
    may_move: bool
    images: str
    stopping: Callable[[], bool]
    since: float = field(default_factory=time.monotonic)
    has_run: bool = False

    def seconds(self) -> float:
        """The time since the watch began, or since the Job left the cluster's queue."""
        return time.monotonic() - self.since

    def poll(self) -> PodOutcome | None:
        """Look at the run once, and report its state. Returns its outcome if it has ended."""
        job, pod = self.api.get(JOBS, self.name), pod_of(self.api, self.name)
        if job is None:
            raise Disrupted(f"the Job {self.name} was deleted while it ran")
        is_queued = (job.get("spec") or {}).get("suspend")
        if is_queued and self.has_run:  # it would start again among the files that it left
            raise Disrupted("the cluster's queue ended it to run others")
        outcome = _outcome(job, pod, self.limits)
        if is_queued:
            self.since = time.monotonic()
            self.on_wait("for its turn in the cluster's queue")
        elif outcome is None:
            outcome = self._poll_unfinished(pod)
        if outcome is not None and outcome.pod:
            self.on_stage("running")
            self.on_log(_tail(self.api, outcome.pod))
        return outcome

    def _poll_unfinished(self, pod: Object | None) -> PodOutcome | None:
        if pod is not None and _state(pod, RUN).get("running"):
            self.has_run = True
        self.on_stage("running" if self.has_run else "waiting")
        if problem := _start_problem(self.api, self.name, pod, self.images):
            return self._await_start(pod, problem)
        if pod is not None:
            _supervise(self.api, pod, self.limits, self.on_log, is_stopping=self.stopping())
        return None

    def _await_start(self, pod: Object | None, problem: StartProblem) -> PodOutcome | None:
        """Report why the run can't start. Returns a failure if waiting longer is useless."""
        self.on_wait(problem.text)
        if not self._is_hopeless(pod, problem):
            return None
        outcome = _give_up(self.api, self.name, problem.text, self.limits)
        if problem.is_busy:
            raise NeverStarted(f"{NO_ROOM}, so it goes back to the queue")
        if self.is_bound and problem.lacks_node:
            raise NeverStarted(f"there is no more room where its volume is; {outcome.finished.reason}")
        return outcome

    def _is_hopeless(self, pod: Object | None, problem: StartProblem) -> bool:
        if problem.is_awaited:
            return False
        if any(reason in problem.text for reason in _PERMANENT):
            return True
        node_may_return = self.has_fitted or _CORDONED in problem.text
        is_too_large = not node_may_return and _TOO_LARGE.search(problem.text)
        if pod is not None and is_too_large and self.seconds() > _GROWTH:
            # A node that was added for another pod, such as the step `place`, may still be installing its GPU's
            # driver. The autoscaler counts on that node, so it reports nothing for this pod.
            with_new_node = pods_with_new_node(self.api)
            if not with_new_node:
                return True
            if pod["metadata"]["name"] in with_new_node:
                return False
        if self.may_move and problem.is_busy and self.seconds() > _GROWTH:
            return True
        if self.seconds() <= self.patience:
            return False
        if problem.is_busy and self.api.list(PODS, RUNS, "status.phase=Running", metadata=True):
            self.since = time.monotonic()  # that run will make room
            return False
        return True


def end_lost_run(api: KubernetesApi, name: str, seconds: float) -> None:
    """Delete the Job of a disrupted run, and wait up to `seconds` until its program has stopped writing."""
    api.delete(JOBS, name)
    for _ in polls(seconds, _POLL):
        pod = pod_of(api, name)
        if pod is None or not _state(pod, RUN).get("running"):
            return


def keep_log(api: KubernetesApi, pod: str, path: Path, limits: Limits) -> None:
    """Write the beginning and the end of a short run's output to `path`. Trainings use `pod_log`."""
    path.parent.mkdir(exist_ok=True)
    with JobLog(path, limits.log_bytes) as log:
        if pod:
            for chunk in api.log(pod, RUN):
                log.add(chunk)


def last_lines(api: KubernetesApi, pod: str) -> str:
    """Returns the last two lines of a pod's output.

    stdout and stderr arrive by separate pipes, so the line that matters may be the last but one.
    """
    tail = _tail(api, pod, most_bytes=_LOG_FILE_BYTES) if pod else ""
    lines = [line.strip() for line in tail.splitlines() if line.strip()]
    return " / ".join(line[:400] for line in lines[-2:])


def with_last_lines(finished: Finished, last: str) -> Finished:
    """Add the last lines of a failed run's output to the reason."""
    if finished.status != "failed" or finished.exit_code is None:
        return finished
    reason = finished.reason + (f": {last}" if last else "; it printed nothing")
    if any(word in last.lower() for word in ("permission denied", "not permitted", "root")):
        reason += ". (Runs are never root: the image must work for any user, and write only where the contract says)"
    return Finished("failed", reason, finished.exit_code, finished.seconds, 0, 0, quote=last)


def _supervise(
    api: KubernetesApi, pod: Object, limits: Limits, on_log: Callable[[str], None], *, is_stopping: bool
) -> None:
    """Report the log of a run that has started, and end the run if its time is up or it is stopping."""
    running = _state(pod, RUN).get("running")
    if not running:
        return
    if is_stopping or time.time() - unix_time(running["startedAt"]) > limits.wall_seconds:
        # The kubelet then sends SIGTERM, and kills the pod after its grace. A deleted pod would lose its log.
        api.patch(PODS, pod["metadata"]["name"], {"spec": {"activeDeadlineSeconds": _PASSED_DEADLINE}})
    on_log(_tail(api, pod["metadata"]["name"]))


def _give_up(api: KubernetesApi, job: str, problem: str, limits: Limits) -> PodOutcome:
    api.delete(JOBS, job)
    if "Insufficient memory" in problem:
        problem += f" Try a --memory below {limits.memory_bytes // 1024**2}M."
    if "Insufficient cpu" in problem and limits.cpus > 1:
        problem += f" Try --cpus below {limits.cpus}."
    return PodOutcome(Finished("failed", f"it could not be started: {problem}", None, 0, 0, 0))


def _outcome(job: Object, pod: Object | None, limits: Limits) -> PodOutcome | None:
    """The outcome of a run; None before its end."""
    if pod is None:
        for ending in (condition_of(job, "Complete"), condition_of(job, "Failed")):
            if ending.get("status") == "True":
                raise Disrupted(f"the run's pod is gone: {ending.get('message') or ending.get('reason')}")
        return None
    phase = pod["status"].get("phase")
    if phase not in ("Succeeded", "Failed"):
        if _is_disruption_target(pod):
            raise Disrupted(f"the cluster is ending the run's pod: {_disruption(pod)}")
        return None
    if _is_out_of_time(pod) and _state(pod, RUN).get("running"):
        return None  # the kubelet can report the phase before the grace is over
    return _outcome_of_pod(pod, limits)


def _outcome_of_pod(pod: Object, limits: Limits) -> PodOutcome:
    """The outcome of a pod that has ended. Its logs may be gone: the kubelet removes an evicted pod's containers."""
    first = _state(pod, OFFLINE, "initContainerStatuses").get("terminated") or {}
    ended = _state(pod, RUN).get("terminated") or {}
    code = ended.get("exitCode")
    has_times = ended.get("startedAt") and ended.get("finishedAt")
    seconds = unix_time(ended["finishedAt"]) - unix_time(ended["startedAt"]) if has_times else 0.0
    verdict: tuple[Status, str]
    was_signalled = _is_out_of_time(pod) or _is_disrupted(pod)  # after SIGTERM, exit code 0 means no finished model
    if pod["status"]["phase"] == "Succeeded" and not was_signalled:
        verdict = "done", ""
    elif first.get("exitCode") and not was_signalled and not pod["status"].get("reason"):
        cause = _last_line(first) or f"its first container ended with exit code {first['exitCode']}"
        verdict = "failed", f"it could not be started: {cause[:500]}"
        code = None
    else:
        verdict = _failure(pod, ended, limits)
    finished = Finished(*verdict, code, seconds, 0.0, 0, raisable=verdict[0] != "disk")  # only its log is on the node
    return PodOutcome(finished, pod["metadata"]["name"], _machine(first))


def _failure(pod: Object, ended: Object, limits: Limits) -> tuple[Status, str]:
    reason, message = pod["status"].get("reason"), str(pod["status"].get("message") or "")
    if _is_out_of_time(pod):
        wall = f"{limits.wall_seconds:.0f} s"
        return "time", f"it ran longer than its limit of {wall}"
    if reason == "Evicted" and "exceed" in message:  # the pod's own limit; a node short of disk says otherwise
        return "disk", f"the node evicted it, because it wrote more than its limit: {message.strip()}"
    if reason is not None or _is_disrupted(pod):
        raise Disrupted(f"the cluster ended the run's pod: {_disruption(pod)}")
    if ended.get("reason") == "OOMKilled":
        return "memory", f"it used all of its memory; the limit is {limits.memory_bytes} bytes"
    code = ended.get("exitCode")
    if ended.get("reason") in ("StartError", "ContainerCannotRun"):
        problem = str(ended.get("message") or "").strip()[:500]
        return "failed", f"its container could not be started: {problem}. {NO_PROGRAM}"
    signal = f"signal {code - 128}" if isinstance(code, int) and 128 < code < 160 else f"exit code {code}"
    return "failed", f"it ended with {signal}"


def _is_out_of_time(pod: Object) -> bool:
    """Whether the kubelet ends the pod for a deadline: that of its Job, or the one that `_supervise` sets."""
    was_ended = pod.get("spec", {}).get("activeDeadlineSeconds") == _PASSED_DEADLINE
    return bool(was_ended or pod["status"].get("reason") == "DeadlineExceeded")


def _is_disrupted(pod: Object) -> bool:
    return "deletionTimestamp" in pod["metadata"] or _is_disruption_target(pod)


def _is_disruption_target(pod: Object) -> bool:
    return condition_of(pod, "DisruptionTarget").get("status") == "True"


def _start_problem(api: KubernetesApi, job: str, pod: Object | None, images: str) -> StartProblem | None:
    """Returns the reason why a Job's run can't start, or None if it has started or is about to."""
    if pod is not None:
        return start_problem(api, pod, images)
    refusal = _event(api, "Job", job, "FailedCreate")
    return refusal_of_pod(refusal) if refusal else None


def refusal_of_pod(refusal: str) -> StartProblem:
    return StartProblem(f"the cluster refuses its pod: {refusal}", is_busy=_is_quota_used(refusal))


def start_problem(api: KubernetesApi, pod: Object, images: str = "") -> StartProblem | None:
    """Returns the reason why a pod can't start, or None if it has started or is about to."""
    scheduled = condition_of(pod, "PodScheduled")
    if scheduled.get("status") == "False":
        cause = scheduled.get("message", "")
        is_busy = _CORDONED in cause or (_PREEMPTION in cause and not _TOO_LARGE.search(cause))
        return StartProblem(f"no node can take it: {cause}", lacks_node=True, is_busy=is_busy)
    for status in (*pod["status"].get("initContainerStatuses", ()), *pod["status"].get("containerStatuses", ())):
        waiting = status["state"].get("waiting") or {}
        reason = waiting.get("reason")
        if reason in _IMAGE_PROBLEMS:
            message = waiting.get("message") or _event(api, "Pod", pod["metadata"]["name"], "Failed")
            return _image_problem(status["image"], f"({reason}): {message}", images)
        if reason not in (None, "PodInitializing", "ContainerCreating"):
            return StartProblem(f"{reason}: {waiting.get('message', '')}"[:1000])
    return None


def _is_quota_used(refusal: str) -> bool:
    """Whether other pods use a part of a quota that refuses a pod."""
    used = re.search(r"exceeded quota: .*used: (\S+)", refusal)
    return bool(used and re.search(r"=[1-9]", used[1]))


def _image_problem(image: str, cause: str, images: str) -> StartProblem:
    text = f"image {image} can't be pulled {cause}"[:1000]
    ours = EnvironmentImage.parse(image, images)
    if ours is None:
        return StartProblem(text)
    advice = f"if this cluster lacks uv:{ours.name}, {ours.how_to_add()}"
    return StartProblem(f"{text}; {advice}", is_awaited=not ours.is_current)


def pod_of(api: KubernetesApi, job: str) -> Object | None:
    """The Job's pod. There is at most one, because a Job never retries within an attempt."""
    return next(iter(api.list(PODS, f"batch.kubernetes.io/job-name={job}")), None)


def _machine(first: Object) -> dict[str, str]:
    """The description of the machine that the first container has left, if the kubelet has kept it."""
    try:
        return dict(json.loads(_last_line(first)))
    except ValueError:
        return {}


def _last_line(ended: Object) -> str:
    """Returns the last line of a container's termination message."""
    return str(ended.get("message") or "").strip().rpartition("\n")[2]


def _tail(api: KubernetesApi, pod: str, most_bytes: int = 262_144) -> str:
    output = b"".join(api.log(pod, RUN, tailLines=200, limitBytes=most_bytes))
    return collapse(output)[-_TAIL_BYTES:].decode(errors="replace")


def pods_with_new_node(api: KubernetesApi) -> set[str]:
    """The pods of the namespace for which an autoscaler has added a node. Kubernetes keeps events for an hour."""
    events = (event for reason in _GROWS for event in api.list(EVENTS, fields=f"reason={reason}"))
    return {event["involvedObject"]["name"] for event in events}


def _event(api: KubernetesApi, kind: str, name: str, reason: str) -> str:
    found = api.list(EVENTS, fields=f"involvedObject.kind={kind},involvedObject.name={name},reason={reason}")
    return str(found[-1].get("message", "")) if found else ""


def _state(pod: Object, container: str, among: str = "containerStatuses") -> Object:
    found = [status for status in pod["status"].get(among, ()) if status["name"] == container]
    return dict(found[0].get("state") or {}) if found else {}


def _disruption(pod: Object) -> str:
    condition = condition_of(pod, "DisruptionTarget")
    status = pod["status"]
    return str(status.get("message") or condition.get("message") or status.get("reason") or "it was evicted").strip()

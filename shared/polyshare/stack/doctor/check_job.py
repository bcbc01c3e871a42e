"""Runs a program in a copy of the CronJob `check`, whose pod has a function's settings, rights and network."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from contextlib import suppress

from polyshare.core.transport.kubernetes import JOBS, PODS, AccountRefused, KubernetesApi, Object, condition_of, kind
from polyshare.core.waiting import wait_until
from polyshare.errors import Unavailable

_CRON_JOBS = kind("batch/v1", "cronjobs")
_START_SECONDS = 120  # an autoscaler may have to add a node first
_KEEP_SECONDS = 86_400  # of an ended Job that nobody has deleted
_POLL_SECONDS = 0.5
_START_FAILURES = ("ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "CreateContainerConfigError")


class NoPod(Unavailable):
    """The program can't run in a pod, or its answer can't be read. The caller may work from this machine instead."""


class CheckJob:
    """A Kubernetes Job that runs one program.

    Methods raise NoPod, and Unavailable if the API server does not answer.
    """

    def __init__(self, cluster: KubernetesApi, name: str) -> None:
        self._cluster = cluster
        self.name = name

    def start(self, arguments: Sequence[str]) -> None:
        """Creates the Job, which runs `python -m` with these arguments. Raises Conflict if the Job exists."""
        try:
            self._cluster.create(JOBS, self._manifest(arguments))
        except Unavailable as error:
            raise NoPod(error.message) from error

    def wait(self, seconds: float) -> bool:
        """Whether the program has ended within this time after its start."""
        try:
            if not wait_until(self._has_started, _START_SECONDS, _POLL_SECONDS):
                raise NoPod(f"the pod of the Job {self.name} has not started within {_START_SECONDS} s")
            return wait_until(self._has_ended, seconds, _POLL_SECONDS)
        except AccountRefused as error:
            raise NoPod(error.message) from error

    def documents(self) -> list[Object]:
        """The JSON objects that the program has printed so far; at least one."""
        log = self._log()
        decoder = json.JSONDecoder()
        documents = []
        for start in re.finditer(r"(?m)^\{", log):
            with suppress(ValueError):
                documents.append(decoder.raw_decode(log, start.start())[0])
        if not documents:
            last_line = log.strip().rpartition("\n")[2]
            raise NoPod(f"the Job {self.name} gave no answer: {last_line or 'its log is empty, or not readable'}")
        return documents

    def delete(self) -> None:
        with suppress(AccountRefused):  # Kubernetes deletes it later
            self._cluster.delete(JOBS, self.name)

    def _manifest(self, arguments: Sequence[str]) -> Object:
        cron_job = self._cluster.get(_CRON_JOBS, "check")
        if cron_job is None:
            raise NoPod(f"the namespace {self._cluster.namespace} has no CronJob check")
        spec = cron_job["spec"]["jobTemplate"]["spec"]
        spec["ttlSecondsAfterFinished"] = _KEEP_SECONDS
        spec["template"]["spec"]["containers"][0]["args"] = list(arguments)
        return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": self.name}, "spec": spec}

    def _job(self) -> Object:
        job = self._cluster.get(JOBS, self.name)
        if job is None:
            raise Unavailable(f"the Job {self.name} was deleted: run this command again")
        return job

    def _pod(self) -> Object | None:
        """Finds the pod by the Job's uid, because the pod of an earlier Job with this name may still be ending."""
        pods = self._cluster.list(PODS, f"batch.kubernetes.io/controller-uid={self._job()['metadata']['uid']}")
        return pods[0] if pods else None

    def _has_started(self) -> bool:
        pod = self._pod()
        if pod is None:
            return self._has_ended()
        for container in pod["status"].get("containerStatuses") or ():
            reason = container["state"].get("waiting", {}).get("reason")
            if reason in _START_FAILURES:
                raise NoPod(f"the pod of the Job {self.name} is in {reason}")
        return bool(pod["status"]["phase"] != "Pending")

    def _has_ended(self) -> bool:
        job = self._job()
        return any(condition_of(job, end).get("status") == "True" for end in ("Complete", "Failed"))

    def _log(self) -> str:
        pod = self._pod()
        if pod is None:
            return ""
        container = pod["spec"]["containers"][0]["name"]
        chunks = self._cluster.log(pod["metadata"]["name"], container)
        return b"".join(chunks).decode(errors="replace")

"""Copies the output of a training's pod to its log.

A kubelet serves only the newest file of a container's log, and starts a new one after 10 MiB. Only a request that
follows the log gets all files. The time of each line lets a later request, or a later step, continue without repeating.
"""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.errors import PolyshareError, Unavailable
from polyshare.runner.jobs.argo.follow import last_lines, pod_of
from polyshare.runner.jobs.argo.pod import RUN
from polyshare.runner.jobs.growing_log import GrowingLog
from polyshare.runner.sandbox.supervision.log import JobLog

_TIME = re.compile(rb"\d{4}-\d\d-\d\dT[\d:.]{18}(Z|[-+][\d:]{5}) ")  # of a fixed width, so its text can be compared
_GAP = "… lines may be missing here, because the node has rotated the log …\n".encode()
_PAUSE = 1.0  # seconds between two requests
_END_SECONDS = 5.0  # for the last lines of a pod that has ended
_LONGEST_LINE = 1024 * 1024  # bytes that are held back


class PodLog:
    """Appends a pod's output to a training's log.

    The log's `mark` records the progress: the name of the Kubernetes Job, and the time of the last copied line.
    """

    def __init__(self, api: KubernetesApi, job: str, log: GrowingLog, limit: int) -> None:
        self._api, self._job, self._log = api, job, log
        self._writer = JobLog(log.path, limit, appends=True)
        self._lock, self._ending = threading.Lock(), threading.Event()
        marked_job, _, time = log.mark.partition(" ")
        self._time = time.encode() if marked_job == job else b""

    @contextmanager
    def following(self) -> Iterator[None]:
        """Copy the output during the block. `finish` adds an unfinished line, and the end of too long a log."""
        thread = threading.Thread(target=self._follow, daemon=True)
        thread.start()
        try:
            yield
        finally:
            self._ending.set()
            thread.join(_END_SECONDS)
            with suppress(PolyshareError):  # `finish` can read the rest again, unless the pod is lost
                self.send()

    def send(self) -> None:
        """See `GrowingLog.send`."""
        with self._lock:
            size, time = self._log.path.stat().st_size, self._time
        self._log.send(size, f"{self._job} {time.decode()}")

    def finish(self, pod: str) -> str:
        """Add the rest of the output of a pod that has ended. Returns its last lines."""
        with self._writer:
            if pod:
                self._copy(pod, follows=False)
        return last_lines(self._api, pod)

    def _follow(self) -> None:
        is_last = False
        while not is_last:
            with suppress(Unavailable):  # also if the program has printed nothing for a while
                if pod := pod_of(self._api, self._job):
                    self._copy(pod["metadata"]["name"], follows=True)
            is_last = self._ending.wait(_PAUSE)

    def _copy(self, pod: str, *, follows: bool) -> None:
        known = self._time
        is_new = not known
        is_joined = not known  # whether the answer repeats a copied line, so that nothing lies in between
        for line in self._lines(pod, follows=follows):
            time = _TIME.match(line)
            if time and time[0].strip() > known:
                is_new = True
            if is_new and not is_joined:
                with self._lock:
                    self._writer.add(_GAP)
            if time:
                is_joined = True
            if is_new:
                with self._lock:
                    self._writer.add(line[time.end() :] if time else line)
                    self._time = max(self._time, time[0].strip()) if time else self._time

    def _lines(self, pod: str, *, follows: bool) -> Iterator[bytes]:
        options = {"timestamps": "true", "follow": str(follows).lower()}
        if self._time:
            options["sinceTime"] = re.sub(r"\.\d+", "", self._time.decode())  # the API takes whole seconds
        rest = b""
        for chunk in self._api.log(pod, RUN, **options):
            *lines, rest = (rest + chunk).split(b"\n")
            yield from (line + b"\n" for line in lines)
            if len(rest) > _LONGEST_LINE:
                yield rest
                rest = b""
        if not follows:
            yield rest

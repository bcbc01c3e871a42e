"""Starts the cells of a job's pod on this machine, from the runner's own patch, in bubblewrap.

As in a pod, they share the network and the IPC namespace with each other, and a cell that dies is started again.
"""

from __future__ import annotations

import json
import os
import subprocess
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any

import psutil

from polyshare.core.domain.job import Job
from polyshare.runner.jobs.argo import cell_pod
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.sandbox.isolation import bubblewrap, host
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared


def for_cells(job: Job, *environments: str, volume: int = 1, limits: Limits | None = None) -> Job:
    """Add the requirements for cells to a job. For a translation, pass the translator first and the gate second."""
    own, gate = environments[0], environments[-1]
    runs = (
        {"converter": own, "native": own, "gate": gate, "answers": gate} if job.action == "translate" else {"main": own}
    )
    requires = {"own_runs": json.dumps(runs), "gpus": "0", "volume": str(volume)}
    return replace(job, requires={**requires, "limits": json.dumps((limits or Limits()).to_json())})


class Sidecar:
    def __init__(
        self, container: Mapping[str, Any], volume: Path, environment: Prepared, prefix: Sequence[str]
    ) -> None:
        self._container, self._volume, self._environment, self._prefix = container, volume, environment, prefix
        self._over = threading.Event()
        self._process = self._start()
        self._kubelet = threading.Thread(target=self._restart)
        self._kubelet.start()

    def kill(self) -> None:
        """As the kernel does when a container lacks memory."""
        for first in psutil.Process(self._process.pid).children():
            first.kill()

    def close(self) -> None:
        self._over.set()
        self._kubelet.join()
        self._process.kill()
        self._process.wait()

    def _restart(self) -> None:
        while not self._over.wait(0.05):
            if self._process.poll() is not None:
                self._process = self._start()

    def _start(self) -> subprocess.Popen[bytes]:
        options = ["--unshare-user", "--uid", "65532", "--unshare-pid", "--as-pid-1", "--die-with-parent"]
        options += ["--proc", "/proc", "--dev", "/dev", "--tmpfs", "/dev/shm"]
        for name, target in host.system_links().items():
            options += ["--symlink", target, name]
        for mount in self._container["volumeMounts"]:
            if "subPath" in mount:
                folder = self._volume / mount["subPath"]
                folder.mkdir(parents=True, exist_ok=True)
                options += ["--ro-bind" if mount["readOnly"] else "--bind", str(folder), mount["mountPath"]]
        for mount in (*host.system_mounts(), *self._environment.mounts):
            options += ["--ro-bind", str(mount.host), mount.inside]
        options += ["--remount-ro", "/", "--remount-ro", "/dev"]
        command = [str(bubblewrap.find_bubblewrap()), *options, "--", *self._prefix, *self._container["command"]]
        return subprocess.Popen(command, env={"PATH": os.path.dirname(self._environment.python)})


@contextmanager
def sidecars(
    job: Job, volume: Path, environments: Mapping[str, Prepared], prefix: Sequence[str] = ()
) -> Iterator[dict[str, Sidecar]]:
    """`environments` are by their references. Each cell's command follows `prefix`."""
    images = {str(EnvironmentImage.of(reference, cell_pod.IMAGES)): one for reference, one in environments.items()}
    _, *containers = cell_pod.patch_of(job, cell_pod.cells_of(job), "")["initContainers"]
    with ExitStack() as stack:
        started = {}
        for container in containers:
            started[container["name"]] = Sidecar(container, volume, images[container["image"]], prefix)
            stack.callback(started[container["name"]].close)
        yield started

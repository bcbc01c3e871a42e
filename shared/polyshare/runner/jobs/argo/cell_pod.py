"""Decides whether a cluster's job can run as a single pod, and builds the patch for its template's step `cells`.

In such a pod, each untrusted program runs in a *cell*: a sidecar container whose network a seccomp filter closes. Other
jobs use *closed pods*: a separate pod without network for each run.
"""

from __future__ import annotations

import json
from typing import Any

from polyshare.core.domain.job import Job, Role
from polyshare.runner.jobs.argo.images import EnvironmentImage
from polyshare.runner.jobs.argo.pod import claim_spec, cpu_request, unprivileged
from polyshare.runner.sandbox.isolation import cell
from polyshare.runner.sandbox.isolation.cell_folders import READ_ONLY, WRITABLE
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import NO_GPUS

CELLS = "cells"  # the folder on the job's volume that contains the cells' folders
IMAGES = "<images>"  # the template replaces this with its prefix of the environments' images
_SMALL = 6 * 1024**3  # bytes that a job may need of its node's own disk, which often has only 20 GB
_FIRST_PROCESS = 32 * 1024**2  # bytes of memory
# The token of the API server, for Argo's containers `init` and `wait`.
_TOKEN_MOUNT = {"name": "token", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount", "readOnly": True}
_TOKEN_SOURCES = [
    {"serviceAccountToken": {"path": "token"}},
    {"configMap": {"name": "kube-root-ca.crt"}},
    {"downwardAPI": {"items": [{"path": "namespace", "fieldRef": {"fieldPath": "metadata.namespace"}}]}},
]
_TOKEN = {"name": "token", "projected": {"sources": _TOKEN_SOURCES}}


def cells_of(job: Job) -> dict[Role, str]:
    """Returns the image of each of the job's cells, by role. Empty if the job needs closed pods.

    A job with GPUs needs them. So does a later attempt, because the cells may be the reason why the first was lost.
    """
    if int(job.requires.get("gpus", 0)) or job.attempt > 1:
        return {}
    return {role: str(EnvironmentImage.of(reference, IMAGES)) for role, reference in job.own_runs.items()}


def patch_of(job: Job, cells: dict[Role, str], volume_class: str) -> dict[str, Any]:
    """Returns the pod patch that adds the cells and their volumes.

    Each cell has the job's limits, but together they request only what one closed pod would.
    """
    limits = Limits.from_json(json.loads(job.requires["limits"]))
    containers = [_container(role, image, limits, len(cells)) for role, image in cells.items()]
    shared_memory = {"medium": "Memory", "sizeLimit": limits.memory_bytes // 2}
    volumes: list[dict[str, Any]] = [{"name": f"shm-{role}", "emptyDir": shared_memory} for role in cells]
    main: dict[str, Any] = {"name": "main"}
    size = int(job.requires["volume"])
    if size <= _SMALL:  # without a limit, at which the kubelet would evict the pod: each cell measures its folders
        main["resources"] = {"requests": {"ephemeral-storage": str(size)}}
    else:
        claim = {"metadata": {"labels": {"polyshare.job": job.id}}, "spec": claim_spec(size, limits, volume_class)}
        volumes.append({"name": "own", "emptyDir": None, "ephemeral": {"volumeClaimTemplate": claim}})
    return {
        "initContainers": [{"name": "init", "volumeMounts": [_TOKEN_MOUNT]}, *containers],
        "containers": [{"name": "wait", "volumeMounts": [_TOKEN_MOUNT]}, main],
        "volumes": [*volumes, _TOKEN],
    }


def _container(role: Role, image: str, limits: Limits, count: int) -> dict[str, Any]:
    """Returns a cell as a native sidecar. It must get no probe or hook: those would run without the seccomp filter."""
    mounts: list[dict[str, Any]] = [
        {"name": "own", "mountPath": path, "subPath": f"{CELLS}/{role}{path}", "readOnly": path in READ_ONLY}
        for path in (*READ_ONLY, *WRITABLE)
    ]
    mounts.append({"name": f"shm-{role}", "mountPath": "/dev/shm"})  # noqa: S108
    return {
        "name": f"cell-{role}",
        "restartPolicy": "Always",
        "image": image,
        "command": list(cell.COMMAND),
        "env": [{"name": name, "value": value} for name, value in NO_GPUS.items()],
        "securityContext": unprivileged(),
        "resources": {
            "requests": {"cpu": f"{cpu_request(limits) // count}m", "memory": str(limits.memory_bytes // count)},
            "limits": {"cpu": str(limits.cpus), "memory": str(limits.memory_bytes + _FIRST_PROCESS)},
        },
        "volumeMounts": mounts,
    }

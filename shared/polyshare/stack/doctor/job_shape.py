"""Reports how a cluster isolates its jobs: in cells, or only in closed pods.

A *cell* is a sidecar container whose seccomp filter blocks the network. A *closed pod* is a separate pod without
network access, which starts more slowly. This check runs in a pod, and assumes that all nodes are like that pod's node.
"""

from __future__ import annotations

import subprocess
import sys

from polyshare.core.advice.finding import Finding
from polyshare.runner.sandbox import CLOSE_NETWORK

_WHAT = "shape of jobs"


def check_shape() -> Finding:
    if subprocess.run([sys.executable, "-c", CLOSE_NETWORK], capture_output=True, check=False).returncode:
        found = "closed pods for all jobs, which start more slowly, because a node refuses the filter of cells"
        return Finding(_WHAT, True, found, "use nodes whose containers may install a seccomp filter", warning=True)
    return Finding(_WHAT, True, "one pod with cells; closed pods for users' programs, GPUs and trainings in Kueue")

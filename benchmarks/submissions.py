"""Sequential job submission to Argo, as by one instance of run_job, to a small API server in its own process.

This says nothing about a real cluster, whose API server and controller tests/infra/cluster/test_rate.py measures.
"""

from __future__ import annotations

import subprocess
import sys
import tempfile
from pathlib import Path

from benchmarks.measure import Row, row
from harness.cluster.kube_stub import TOKEN
from harness.cluster.submissions import submit
from harness.paths import ROOT
from polyshare.core.transport.kubernetes import KubernetesApi
from polyshare.runner.jobs.argo.runner import ArgoRunner

JOBS = 1000
_SERVER = """
import time
from harness.cluster.kube_stub import serving
with serving() as kube:
    print(kube.url, flush=True)
    time.sleep(600)
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name:
        token = Path(name) / "token"
        token.write_text(TOKEN)
        server = subprocess.Popen([sys.executable, "-c", _SERVER], cwd=ROOT, stdout=subprocess.PIPE, text=True)
        try:
            assert server.stdout is not None
            url = server.stdout.readline().strip()
            runner = ArgoRunner(KubernetesApi.of_service_account(url, str(token), namespace="jobs"))
            seconds = submit(runner, JOBS)
        finally:
            server.kill()
            server.wait()
    return [row("jobs submitted to a stub of the API server a minute", round(60 * JOBS / seconds))]

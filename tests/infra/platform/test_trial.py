"""`make demo-cluster` on a cluster that has a deployment already. The suite `cluster` runs it on an empty one."""

import subprocess

from harness.cluster.world import get
from harness.paths import BIN, ROOT
from tests.infra.platform.deployment import NAMESPACE


def trial(*options):
    command = [BIN / "python", ROOT / "infra/demo/demo.py", *options]
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=300)


def test_the_trial_neither_overwrites_nor_removes_another_deployment(deployment):
    before = get("-n", NAMESPACE, "secret", "polyshare-ledger-writer")

    unasked = trial("--registry", deployment.registry.host)
    assert "YES=1" in unasked.stderr
    assert "This installs polyshare on the cluster" in unasked.stdout

    refused = trial("--registry", deployment.registry.host, "--yes")
    assert refused.returncode == 1
    assert f"the cluster has a namespace {NAMESPACE}" in refused.stderr

    assert "has no trial" in trial("--remove", "--yes").stderr
    assert get("-n", NAMESPACE, "secret", "polyshare-ledger-writer") == before

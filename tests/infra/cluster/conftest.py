"""Tests on a real cluster with Argo Workflows. They read these variables:

- KUBECONFIG: the cluster;
- POLYSHARE_TEST_REGISTRY: host:port of a plain-HTTP registry that its nodes pull from;
- POLYSHARE_TEST_BASE: an image in that registry with Python 3.11 and busybox, by default python3:base;
- POLYSHARE_TEST_ADDRESS: this machine's address as pods see it, by default that of the first node.
"""

from __future__ import annotations

import os
import secrets
import shutil
from collections.abc import Iterator

import pytest

from harness.cluster.images import ImageRegistry
from harness.cluster.world import Cluster, ClusterStack, get, kubectl


def _missing() -> str | None:
    if not os.environ.get("KUBECONFIG"):
        return "KUBECONFIG is not set: set it to the kubeconfig of a test cluster"
    if shutil.which("kubectl") is None:
        return "kubectl is not on PATH"
    if "workflows.argoproj.io" not in kubectl("get", "crd", "-o", "name", check=False):
        return "the cluster of KUBECONFIG does not answer, or has no Argo Workflows"
    registry = os.environ.get("POLYSHARE_TEST_REGISTRY")
    if not registry:
        return "POLYSHARE_TEST_REGISTRY is not set: set it to host:port of a plain-HTTP registry that nodes pull from"
    base = os.environ.get("POLYSHARE_TEST_BASE", "python3:base")
    if not ImageRegistry(registry).has(base):
        return f"registry {registry} has no image {base}: push a Python 3.11 image and set POLYSHARE_TEST_BASE"
    return None


@pytest.fixture(scope="session")
def base_image() -> str:
    """The full name of the base image. Skips the test if there is no cluster."""
    missing = _missing()
    if missing is not None:
        pytest.skip(missing)
    return f"{os.environ['POLYSHARE_TEST_REGISTRY']}/{os.environ.get('POLYSHARE_TEST_BASE', 'python3:base')}"


@pytest.fixture(scope="session")
def cluster(base_image: str) -> Iterator[Cluster]:
    namespace = f"polyshare-test-{secrets.token_hex(3)}"
    kubectl("create", "namespace", namespace)
    try:
        registry = ImageRegistry(os.environ["POLYSHARE_TEST_REGISTRY"])
        made = Cluster(namespace, registry, os.environ.get("POLYSHARE_TEST_BASE", "python3:base"))
        made.apply()
        yield made
    finally:
        if not os.environ.get("KEEP"):
            kubectl("delete", "namespace", namespace, "--wait=false")


@pytest.fixture(scope="session")
def cluster_stack(cluster: Cluster, tmp_path_factory: pytest.TempPathFactory) -> Iterator[ClusterStack]:
    addresses = get("nodes")["items"][0]["status"]["addresses"]
    node = next(item["address"] for item in addresses if item["type"] == "InternalIP")
    running = ClusterStack(tmp_path_factory.mktemp("stack"), cluster, os.environ.get("POLYSHARE_TEST_ADDRESS", node))
    try:
        running.start()
        yield running
    finally:
        running.clean()

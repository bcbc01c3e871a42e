"""The whole platform on a cluster (`make test-platform`). Terraform installs Knative and Argo if they are missing.

| variable | |
| --- | --- |
| KUBECONFIG | the cluster; its namespaces polyshare and polyshare-jobs are created and destroyed |
| POLYSHARE_TEST_REGISTRY | host:port of a plain-HTTP registry that this machine pushes to and the nodes pull from |
| POLYSHARE_TEST_BASE | in that registry, a Debian with Python 3.11, a shell and busybox [python3:base] |
| POLYSHARE_TEST_CONTROLLERS | for mirrors: `manifests` and `images` of the Terraform module controllers, as JSON |
| POLYSHARE_TEST_ENVIRONMENTS | for a selection of the tests: the only environments to build, such as uv:sklearn |
| POLYSHARE_TEST_FIGURES | a file for the figures, as JSON |

Images: tests/platform/images.py. Terraform uses its normal provider configuration.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from tests.platform.deployment import HOST, NAMESPACE, Deployment, forwarded
from tests.platform.figures import Figures
from tests.platform.names.sitecustomize import install
from tests.platform.node import Node
from tests.platform.user import User
from tests.support.cluster.images import Registry
from tests.support.cluster.world import kubectl
from tests.support.paths import ROOT


def _missing() -> str | None:
    for program in ("kubectl", "terraform", "openssl"):
        if shutil.which(program) is None:
            return f"there is no {program} on PATH"
    for name in ("KUBECONFIG", "POLYSHARE_TEST_REGISTRY"):
        if not os.environ.get(name):
            return f"{name} is not set: tests/platform/conftest.py says what it is"
    if not kubectl("get", "nodes", check=False):
        return "the cluster of KUBECONFIG does not answer"
    if kubectl("get", "namespace", NAMESPACE, check=False):
        return f"the cluster has a namespace {NAMESPACE} already: destroy what is there first"
    base = os.environ.get("POLYSHARE_TEST_BASE", "python3:base")
    if not Registry(os.environ["POLYSHARE_TEST_REGISTRY"]).has(base):
        return f"the registry has no image {base}: push one and set POLYSHARE_TEST_BASE"
    return None


@pytest.fixture(scope="session")
def figures() -> Iterator[Figures]:
    measured = Figures()
    yield measured
    print(f"\n{measured.table()}")


@pytest.fixture(scope="session")
def checkout() -> Path:
    """The checkout whose images and Terraform modules are deployed first."""
    return ROOT


@pytest.fixture(scope="session")
def deployment(tmp_path_factory: pytest.TempPathFactory, figures: Figures, checkout: Path) -> Iterator[Deployment]:
    """The applied deployment; always destroyed at the end, unless KEEP=1."""
    missing = _missing()
    if missing is not None:
        pytest.skip(missing)
    registry, base = (
        Registry(os.environ["POLYSHARE_TEST_REGISTRY"]),
        os.environ.get("POLYSHARE_TEST_BASE", "python3:base"),
    )
    node = Node(f"{registry.host}/{base}")
    with ExitStack() as undone:
        node.make_room(undone)
        node.add_volumes(undone)
        made = Deployment(tmp_path_factory.mktemp("deployment"), registry, base, node, checkout)
        if os.environ.get("KEEP"):
            undone.pop_all()
        else:
            undone.callback(lambda: figures.add("destroy, s", f"{made.destroy():.0f}"))
        figures.add("apply until all is ready, s", f"{made.apply():.0f}")
        yield made


@pytest.fixture(scope="session")
def user(deployment: Deployment, tmp_path_factory: pytest.TempPathFactory) -> Iterator[User]:
    """A user logged in as admin of `acme`, who trusts one of the validators as ledger node."""
    with ExitStack() as opened:
        names = {HOST: f"127.0.0.1:{opened.enter_context(forwarded('service/gateway', 443))}"}
        trusting = opened.enter_context(pytest.MonkeyPatch.context())
        for variable in ("SSL_CERT_FILE", "AWS_CA_BUNDLE"):
            trusting.setenv(variable, str(deployment.certificate))
        rpc = opened.enter_context(forwarded("pod/validator-3", 8545))
        install(names)
        found = User(tmp_path_factory.mktemp("user"), names)
        url = f"https://{HOST}"
        more: list[Any] = ["--organisation", "acme", "--trust-root", str(deployment.secrets / "trust-root.json")]
        found.polyshare("login", "--url", url, "--token", deployment.token(), "--rpc", f"http://127.0.0.1:{rpc}", *more)
        os.environ["XDG_STATE_HOME"] = str(found.home / "state")  # folder of the SDK's idempotency keys
        yield found

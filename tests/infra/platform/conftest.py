"""The whole platform on a cluster (`make test-platform`). Terraform installs Knative and Argo if they are missing.

| variable | |
| --- | --- |
| KUBECONFIG | the cluster; its namespaces polyshare and polyshare-jobs are created and destroyed |
| POLYSHARE_TEST_REGISTRY | host:port of a plain-HTTP registry that this machine pushes to and the nodes pull from |
| POLYSHARE_TEST_BASE | in that registry, a Debian with Python 3.11, a shell and busybox [python3:base] |
| POLYSHARE_TEST_CONTROLLERS | `manifests` and `images` of the module controllers, as JSON; `{knative}` becomes 1.N |
| POLYSHARE_TEST_ENVIRONMENTS | for a selection of the tests: the only environments to build, such as uv:sklearn |
| POLYSHARE_TEST_FIGURES | a file for the figures, as JSON |
| POLYSHARE_TEST_SPARE_NODE | a second node on the machine of the first, with the taint gpu, that tests may drain |
| POLYSHARE_TEST_KUBELET | a program for that node's kubelet: `stop`, `start`, and `starve` so that it evicts all pods |
| KEEP | 1 keeps the deployment after the last test too |

A run that fails or is interrupted keeps its deployment, and its state in .make/platform. The next run deploys the new
commits, if there are any, and runs only the tests that have not passed. It destroys the deployment when they have.

The variables of infra/images/publish.sh apply too. On the cluster of tools/cluster, its env.sh sets all that is needed.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest

from harness.cluster.images import ImageRegistry
from harness.cluster.world import kubectl
from harness.paths import ROOT
from tests.infra.platform.deployment import HOST, NAMESPACE, Deployment, forwarded
from tests.infra.platform.figures import Figures
from tests.infra.platform.names.sitecustomize import install
from tests.infra.platform.node import Node
from tests.infra.platform.progress import Progress
from tests.infra.platform.user import User

TRAINER = ROOT / "harness/cluster/trainer.py"
_PROGRESS = Progress(ROOT / ".make/platform")


def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.nodeid in _PROGRESS.get("passed", []):
        pytest.skip("it passed earlier on this deployment")


def pytest_runtest_makereport(item: pytest.Item, call: pytest.CallInfo[None]) -> None:
    if call.when == "call" and call.excinfo is None:
        _PROGRESS.append("passed", item.nodeid)


def _is_skipped(item: pytest.Item) -> bool:
    return any(mark.args[0] for mark in item.iter_markers("skipif"))


def _missing() -> str | None:
    for program in ("kubectl", "terraform", "openssl"):
        if shutil.which(program) is None:
            return f"there is no {program} on PATH"
    for name in ("KUBECONFIG", "POLYSHARE_TEST_REGISTRY"):
        if not os.environ.get(name):
            return f"{name} is not set: tests/infra/platform/conftest.py says what it is"
    if not kubectl("get", "nodes", check=False):
        return "the cluster of KUBECONFIG does not answer"
    is_deployed, is_ours = bool(kubectl("get", "namespace", NAMESPACE, check=False)), _PROGRESS.get("secrets", False)
    if is_deployed and not is_ours:
        return f"the cluster has a namespace {NAMESPACE} already: destroy what is there first"
    if is_ours and not is_deployed:
        return f"{_PROGRESS.folder} belongs to a deployment that is gone: delete that folder"
    base = os.environ.get("POLYSHARE_TEST_BASE", "python3:base")
    if not ImageRegistry(os.environ["POLYSHARE_TEST_REGISTRY"]).has(base):
        return f"the registry has no image {base}: push one and set POLYSHARE_TEST_BASE"
    return None


@pytest.fixture(scope="session")
def progress() -> Progress:
    return _PROGRESS


@pytest.fixture(scope="session")
def figures(progress: Progress) -> Iterator[Figures]:
    measured = Figures(progress)
    yield measured
    print(f"\n{measured.table()}")


@pytest.fixture(scope="session")
def checkout() -> Path:
    """The checkout whose images and Terraform modules are deployed first."""
    return ROOT


@pytest.fixture(scope="session")
def deployment(
    request: pytest.FixtureRequest, progress: Progress, figures: Figures, checkout: Path
) -> Iterator[Deployment]:
    """The applied deployment."""
    missing = _missing()
    if missing is not None:
        pytest.skip(missing)
    registry = ImageRegistry(os.environ["POLYSHARE_TEST_REGISTRY"])
    base = os.environ.get("POLYSHARE_TEST_BASE", "python3:base")
    node = Node(f"{registry.host}/{base}", progress)
    node.prepare()
    made = Deployment(progress, registry, node, checkout)
    if not made.is_applied:
        what = "apply again" if progress.get("applied") else "apply"
        figures.add(f"{what} until all is ready, s", f"{made.apply():.0f}")
    yield made
    left = [item for item in request.session.items if item.nodeid not in progress.get("passed", [])]
    if all(map(_is_skipped, left)) and not os.environ.get("KEEP"):
        figures.add("destroy, s", f"{made.destroy():.0f}")
        node.restore()
        shutil.rmtree(progress.folder)


@pytest.fixture(scope="session")
def image(deployment: Deployment) -> str:
    """A third-party training image: `train` on its own PATH, no entry point, and root as its user."""
    config = {"Env": ["PATH=/opt/program:/usr/local/bin:/usr/bin:/bin"], "WorkingDir": "/opt/program", "User": "root"}
    base = os.environ.get("POLYSHARE_TEST_BASE", "python3:base")
    deployment.registry.push("polyshare/trainer:test", base, {"/opt/program/train": TRAINER.read_bytes()}, config)
    return f"oci:{deployment.registry.host}/polyshare/trainer:test"


@pytest.fixture(scope="session")
def user(deployment: Deployment) -> Iterator[User]:
    """A user logged in as admin of `acme`, who trusts one of the validators as ledger node."""
    with ExitStack() as opened:
        names = {HOST: f"127.0.0.1:{opened.enter_context(forwarded('service/gateway', 443))}"}
        trusting = opened.enter_context(pytest.MonkeyPatch.context())
        for variable in ("SSL_CERT_FILE", "AWS_CA_BUNDLE"):
            trusting.setenv(variable, str(deployment.certificate))
        rpc = opened.enter_context(forwarded("pod/validator-3", 8545))
        install(names)
        (deployment.home / "user").mkdir(exist_ok=True)
        found = User(deployment.home / "user", names)
        found.environ["AWS_CA_BUNDLE"] = str(deployment.certificate)  # a machine inherits no variable of AWS
        url = f"https://{HOST}"
        more: list[Any] = ["--organisation", "acme", "--trust-root", str(deployment.secrets / "trust-root.json")]
        found.polyshare("login", "--url", url, "--token", deployment.token(), "--rpc", f"http://127.0.0.1:{rpc}", *more)
        os.environ["XDG_STATE_HOME"] = str(found.home / "state")  # folder of the SDK's idempotency keys
        yield found

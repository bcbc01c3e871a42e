"""`make test-upgrade`: the last release deploys a cluster, and this checkout upgrades it.

`make test-platform` does not collect this file, because its own deployment has the same namespaces.
"""

import shutil

import pytest

from tests.platform.deployment import NAMESPACE
from tests.support import releases
from tests.support.cluster.world import kubectl, wait
from tests.support.paths import ROOT

KEPT = ("address", "record", "metadata", "content", "request", "result", "lineage")


@pytest.fixture(scope="session")
def checkout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("release") / "checkout"
    shutil.copytree(releases.checkout(releases.RELEASES[max(releases.RELEASES)]), folder, symlinks=True)
    (folder / ".venv").symlink_to(ROOT / ".venv")
    return folder


def test_an_upgrade_keeps_all_assets_and_runs_new_jobs(deployment, user, figures):
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")["id"]
    before = {asset: user.verified(asset) for asset in (dataset, *trained(user, "--name", "forest"))}
    user.polyshare("alias", "set", "acme/forest", "production")
    kubectl("-n", NAMESPACE, "delete", "secret", "polyshare-ledger-owner")  # as the guide advises

    deployment.use(ROOT)
    figures.add("upgrade until all is ready, s", f"{deployment.apply():.0f}")

    assert deployment.is_as_planned()
    wait(lambda: user.polyshare("list", expect=None).returncode == 0, 120)  # the forwarded port leads to a new pod
    for asset, document in before.items():
        shutil.rmtree(user.home / f"fetched-{asset}")
        after = user.verified(asset)
        assert {key: after[key] for key in KEPT} == {key: document[key] for key in KEPT}
    assert user.verified("acme/forest@production")["id"] in before
    trained(user, "--name", "forest", "--param", "seed=2")
    assert user.verified("acme/forest")["version"] == 2
    assert user.on_cluster("check")["damage"] == []
    assert [finding for finding in user.on_cluster("doctor")["findings"] if not finding["well"]] == []


def trained(user, *options):
    """A new model and its translation, both verified."""
    model = user.json("model", "add", "--dataset", "acme/digits", "--image", "uv:sklearn", *options)["id"]
    user.finished(model, "trained")
    translation = wait(lambda: user.status(model).get("translation"), 120)
    user.finished(translation, "translated")
    return model, translation

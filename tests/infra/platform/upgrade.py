"""`make test-upgrade`: the previous release deploys a cluster, and this checkout upgrades it. The tests run in order.

`make test-platform` does not collect this file, because its own deployment has the same namespaces.
"""

import shutil
import tomllib

import pytest

from harness.cluster.world import kubectl, wait
from harness.machines import releases
from harness.paths import ROOT
from tests.infra.platform.deployment import NAMESPACE, NEWEST_KNATIVE, installed_knative

KEPT = ("address", "record", "metadata", "content", "request", "result", "lineage")
LEAVES_WORK = """
from pathlib import Path
Path("/opt/ml/model/weights").write_text("1")
Path("notes.txt").write_text("rows")
"""


@pytest.fixture(scope="session")
def checkout(progress):
    folder = progress.folder / "release"
    if not folder.exists():
        shutil.copytree(previous_release(), folder, symlinks=True)
        (folder / ".venv").symlink_to(ROOT / ".venv")
    return folder


def test_the_release_gets_data(user, progress, checkout, monkeypatch):
    """Its own client fills it."""
    monkeypatch.setitem(user.environ, "PYTHONPATH", f"{user.environ['PYTHONPATH']}:{checkout / 'shared'}")
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")["id"]
    assets = dataset, *trained(user, "--name", "forest")
    user.polyshare("alias", "set", "acme/forest", "production")
    progress.set("documents", {asset: user.verified(asset) for asset in assets})
    kubectl("-n", NAMESPACE, "delete", "secret", "polyshare-ledger-owner")  # as the guide advises


def test_the_release_starts_more_jobs_than_its_queue_admits(deployment, user, image, progress, checkout, monkeypatch):
    """The first ones run during the upgrade, and the last one waits with the release's template."""
    deployment.use(ROOT)  # which builds the images, and takes longer than the jobs
    monkeypatch.setitem(user.environ, "PYTHONPATH", f"{user.environ['PYTHONPATH']}:{checkout / 'shared'}")
    train = "model", "add", "--dataset", "acme/digits", "--image"
    long = user.json(*train, image, "--no-translate", "--param", "seconds=420")["id"]
    wait(lambda: "epoch at" in user.status(long)["log_tail"], 300)
    others = [user.json(*train, "uv:sklearn", "--param", f"seed={seed}")["id"] for seed in range(10, 14)]
    progress.set("running", [long, *others])


def test_each_apply_takes_one_step_of_knative(deployment, user, figures):
    deployment.use(ROOT)
    while True:
        before, seconds = installed_knative(), deployment.apply()
        figures.add(f"upgrade from Knative 1.{before} until all is ready, s", f"{seconds:.0f}")
        wait(lambda: user.polyshare("list", expect=None).returncode == 0, 120)  # the forwarded port leads to a new pod
        if not deployment.installs_controllers or installed_knative() == NEWEST_KNATIVE:
            break
        assert installed_knative() == before + 1
    assert deployment.is_as_planned()


def test_the_jobs_of_the_release_finish(user, progress):
    long, *others = progress.get("running")
    for model in (long, *others):
        user.finished(model, "trained")
    assert user.status(long)["attempt"] == 1
    for model in others:
        user.finished(wait(lambda model=model: user.status(model).get("translation"), 120), "translated")


def test_all_assets_are_kept(user, progress):
    check_documents(user, progress)
    assert user.verified("acme/forest@production")["id"] in progress.get("documents")


def test_new_jobs_run(user):
    model, _ = trained(user, "--name", "forest", "--param", "seed=2")
    assert user.verified("acme/forest")["id"] == model
    assert user.on_cluster("check")["damage"] == []
    assert [finding for finding in user.on_cluster("doctor")["findings"] if not finding["well"]] == []


def test_a_new_training_keeps_its_work_files(user, tmp_path):
    (tmp_path / "train.py").write_text(LEAVES_WORK)
    options = "--dataset", "acme/digits", "--image", "uv:sklearn", "--source", str(tmp_path), "--no-translate"
    user.finished(user.json("model", "add", *options, "--name", "own")["id"], "trained")
    check_work_files(user, tmp_path / "work")


def check_work_files(user, folder):
    user.polyshare("fetch", "acme/own", "--part", "work", "-o", str(folder))
    assert (folder / "notes.txt").read_text() == "rows"


def previous_release():
    """The newest release with another version. A checkout is among the releases once its format is frozen."""
    checkouts = map(releases.checkout, reversed(releases.RELEASES.values()))
    return next(folder for folder in checkouts if version_of(folder) != version_of(ROOT))


def version_of(checkout):
    return tomllib.loads((checkout / "pyproject.toml").read_text())["project"]["version"]


def check_documents(user, progress):
    for asset, document in progress.get("documents").items():
        shutil.rmtree(user.home / f"fetched-{asset}", ignore_errors=True)
        after = user.verified(asset)
        assert {key: after[key] for key in KEPT} == {key: document[key] for key in KEPT}


def trained(user, *options):
    """A new model and its translation, both verified."""
    model = user.json("model", "add", "--dataset", "acme/digits", "--image", "uv:sklearn", *options)["id"]
    user.finished(model, "trained")
    translation = wait(lambda: user.status(model).get("translation"), 120)
    user.finished(translation, "translated")
    return model, translation

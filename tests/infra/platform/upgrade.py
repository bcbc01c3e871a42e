"""`make test-upgrade`: the previous release deploys a cluster, and this checkout upgrades it. The tests run in order.

`make test-platform` does not collect this file, because its own deployment has the same namespaces.
"""

import shutil
import tomllib

import pytest

from tests.infra.platform.deployment import NAMESPACE, NEWEST_KNATIVE, installed_knative
from tests.support.cluster.world import get, kubectl, wait
from tests.support.machines import releases
from tests.support.paths import ROOT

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


def test_the_release_gets_data(user, progress):
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")["id"]
    assets = dataset, *trained(user, "--name", "forest")
    user.polyshare("alias", "set", "acme/forest", "production")
    progress.set("documents", {asset: user.verified(asset) for asset in assets})
    kubectl("-n", NAMESPACE, "delete", "secret", "polyshare-ledger-owner")  # as the guide advises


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


def test_the_modules_of_the_release_refuse_before_any_change(deployment, checkout):
    deployment.use(checkout)
    try:
        with pytest.raises(AssertionError, match="to_roll_back_keep_the_newer_modules"):
            deployment.apply()
    finally:
        deployment.use(ROOT)


def test_a_rollback_works(deployment, checkout, user, progress, tmp_path):
    newer = catalogue_image()
    deployment.use(ROOT, images_of=checkout)
    if migrations_of(checkout) != migrations_of(ROOT):  # then the release's Job can't migrate the database
        with pytest.raises(AssertionError, match="wait_seconds=0"):
            deployment.apply()
        assert catalogue_image() == newer

    deployment.apply("-var", "wait_seconds=0")
    wait(all_functions_are_current, 900)
    assert catalogue_image() != newer
    check_documents(user, progress)
    user.verified("acme/own")
    check_work_files(user, tmp_path / "work")
    trained(user, "--name", "forest", "--param", "seed=3")


def test_the_next_upgrade_keeps_everything(deployment, user, progress, tmp_path):
    deployment.use(ROOT)
    deployment.apply()
    check_documents(user, progress)
    check_work_files(user, tmp_path)
    assert user.on_cluster("check")["damage"] == []


def check_work_files(user, folder):
    user.polyshare("fetch", "acme/own", "--part", "work", "-o", str(folder))
    assert (folder / "notes.txt").read_text() == "rows"


def previous_release():
    """The newest release with another version. A checkout is among the releases once its format is frozen."""
    checkouts = map(releases.checkout, reversed(releases.RELEASES.values()))
    return next(folder for folder in checkouts if version_of(folder) != version_of(ROOT))


def version_of(checkout):
    return tomllib.loads((checkout / "pyproject.toml").read_text())["project"]["version"]


def migrations_of(checkout):
    return {file.name for file in (checkout / "shared/polyshare/catalogue/migrations/versions").glob("*.py")}


def check_documents(user, progress):
    for asset, document in progress.get("documents").items():
        shutil.rmtree(user.home / f"fetched-{asset}", ignore_errors=True)
        after = user.verified(asset)
        assert {key: after[key] for key in KEPT} == {key: document[key] for key in KEPT}


def catalogue_image():
    return get("-n", NAMESPACE, "ksvc", "catalogue")["spec"]["template"]["spec"]["containers"][0]["image"]


def all_functions_are_current():
    statuses = [service["status"] for service in get("-n", NAMESPACE, "ksvc")["items"]]
    return all(status["latestReadyRevisionName"] == status["latestCreatedRevisionName"] for status in statuses)


def trained(user, *options):
    """A new model and its translation, both verified."""
    model = user.json("model", "add", "--dataset", "acme/digits", "--image", "uv:sklearn", *options)["id"]
    user.finished(model, "trained")
    translation = wait(lambda: user.status(model).get("translation"), 120)
    user.finished(translation, "translated")
    return model, translation

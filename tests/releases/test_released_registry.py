"""This checkout opens a registry that an earlier release filled, for each format since 2."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from polyshare.errors import PolyshareError
from polyshare.sandbox import sources
from polyshare.stack.formats import FORMAT
from polyshare.stack.layout import read_json
from tests.releases.pages import check_pages
from tests.support import releases
from tests.support.machine import Machine, wait_until
from tests.support.paths import CACHE

pytestmark = pytest.mark.slow

PROGRAMS = Path(__file__).with_name("programs")
TRAIN = ("model", "add", "--dataset", "local/digits", "--image", "uv:sklearn", "--no-translate")
FOREST = ("--param", "estimator=random_forest", "--param", "n_estimators=2")
CASES = [
    *((number, "sqlite") for number in releases.RELEASES if number > 1),
    # In CI, tests/ports/test_catalogue_migrations.py migrates the releases' databases on PostgreSQL.
    *(pytest.param((number, "postgresql"), marks=pytest.mark.exhaustive) for number in releases.RELEASES if number > 1),
]


@dataclass(frozen=True)
class UpgradedRegistry:
    """One home folder with both releases, and the old client's view before and after the upgrade."""

    commit: str
    old: Machine
    new: Machine
    before: Any
    after: Any


@pytest.fixture(scope="module", params=CASES, ids=lambda case: f"format-{case[0]}-{case[1]}")
def registry(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[UpgradedRegistry]:
    number, database = request.param
    commit, home = releases.RELEASES[number], tmp_path_factory.mktemp("released")
    own = {} if database == "sqlite" else {"POLYSHARE_DATABASE": request.getfixturevalue("postgres").make_database()}
    old, new = Machine(home, **own, **releases.environ(commit)), Machine(home, **own)
    try:
        old.up()
        assert run(old, "-c", "import polyshare; print(polyshare.__file__)").startswith(str(releases.checkout(commit)))
        fill(old, commit)
        with old.without("runner"):
            old.polyshare(*TRAIN, *FOREST, "--name", "queued")
            wait_until(lambda: old.json("status", "local/queued")["state"] == "queued")
            before = describe(old)
            if database == "sqlite":
                old.polyshare("backup", "backup", environ={"POLYSHARE_ENVIRONMENTS": str(own_cache(old))})
            supervisor = old.supervisor()
            assert supervisor is not None
            supervisor.terminate()
        old.wait_until_dead()
        new.up()
        yield UpgradedRegistry(commit, old, new, before, describe(old))
    finally:
        new.clean()


@pytest.fixture
def embedded(registry: UpgradedRegistry) -> UpgradedRegistry:
    if not registry.new.layout.database.exists():
        pytest.skip("needs the embedded database, or does not depend on the database")
    return registry


def run(machine: Machine, *arguments: str | Path) -> str:
    done = subprocess.run(
        [sys.executable, *arguments], env=machine.environ, cwd=machine.home, capture_output=True, text=True, timeout=600
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def fill(old: Machine, commit: str) -> None:
    run(old, PROGRAMS / "fill.py", releases.checkout(commit) / "examples")
    old.polyshare("reproduce", "local/forest", "--attest")
    old.polyshare("prove", "local/packed", "-o", "packed.proof")
    old.polyshare("disclose", "local/digits", "--field", "licence", "-o", "licence.json")
    old.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "partner.json")
    old.polyshare("audit-ledger")
    (old.home / "trust.json").write_text(json.dumps(old.json("trust", "show")))


def own_cache(old: Machine) -> Path:
    """A cache with only the queued job's environment. A release backs up all of them, and the tests have a hundred."""
    cache = old.home / "own-cache"
    reference = read_json(old.home / "fetched/forest/polyshare.json")["request"]["request"]["environment"]
    shutil.copytree(sources.folder_of(CACHE, reference), sources.folder_of(cache, reference))
    return cache


def describe(machine: Machine) -> Any:
    return json.loads(run(machine, PROGRAMS / "describe.py"))


def files(folder: Path) -> dict[Path, bytes]:
    found = (path for path in folder.rglob("*") if path.is_file() and not path.name.startswith("polyshare."))
    return {path.relative_to(folder): path.read_bytes() for path in found}


def check_assets(machine: Machine, fetched: Path, target: Path) -> None:
    """Each folder that the old release fetched verifies, and a new download has the same files and verifies."""
    folders = list(fetched.iterdir())
    assert len(folders) == 8
    with machine.client() as client:
        for folder in folders:
            client.fetch(read_json(folder / "polyshare.json")["id"], target / folder.name)
            assert files(target / folder.name) == files(folder) != {}
            for copy in (folder, target / folder.name):
                report = client.verify(copy)
                assert report.verdict == "verified", report


def test_answers_are_unchanged(registry: UpgradedRegistry) -> None:
    assert len(registry.before["assets"]) == 10
    assert registry.before["audit"]["entries"]
    assert registry.after == registry.before
    assert read_json(registry.new.layout.format) == {"format": FORMAT}


def test_assets_have_their_files_and_verify(registry: UpgradedRegistry, tmp_path: Path) -> None:
    check_assets(registry.new, registry.new.home / "fetched", tmp_path)
    assert registry.new.json("check")["damage"] == []
    with registry.new.client() as client:
        wait_until(lambda: client.document("local/forest@production").alias is not None)
        assert len(client.checked_document("local/forest@production", max_age=60).attestations) == 1


def test_pages_show_the_old_assets(registry):
    with registry.new.client() as client:
        check_pages(client)


def test_old_proofs_verify_with_the_old_trust_root(registry: UpgradedRegistry) -> None:
    node = read_json(registry.new.layout.profile)["ledger"]["rpc"]
    for arguments in (
        ("originals/packed", "--proof", "packed.proof", "--offline"),
        ("fetched/translation", "--offline"),
        ("fetched/forest", "--rpc", node),
        ("licence.json", "--offline"),
    ):
        assert registry.new.json("verify", *arguments, "--trust", "trust.json")["verdict"] == "verified"


def test_revoked_and_erased_assets_stay_so(registry: UpgradedRegistry, tmp_path: Path) -> None:
    with registry.new.client() as client:
        client.fetch("local/revoked@1", tmp_path / "revoked")
        with pytest.raises(PolyshareError, match="erased"):
            client.fetch("local/erased@1", tmp_path / "erased")
    assert "wrong labels" in registry.new.polyshare("verify", str(tmp_path / "revoked"), expect=1).stdout


def test_old_profiles_and_tokens_keep_their_rights(registry: UpgradedRegistry) -> None:
    def names(**environ: str) -> set[str]:
        listing = registry.new.polyshare("list", "--json", environ=environ).stdout
        return {asset["name"] for asset in json.loads(listing)["assets"]}

    valid, revoked = ((registry.new.home / f"{name}.token").read_text() for name in ("valid", "revoked"))
    assert names(POLYSHARE_CONFIG="partner.json") == {"shared", "packed"}
    assert names(POLYSHARE_TOKEN=valid) & {"digits", "private"} == {"digits"}
    refused = registry.new.polyshare("list", environ={"POLYSHARE_TOKEN": revoked}, expect=None)
    assert refused.returncode != 0
    assert "token" in refused.stderr


def test_queued_job_runs_and_its_model_is_translated(registry: UpgradedRegistry) -> None:
    with registry.new.client() as client:
        *_, training = client.follow("local/queued", seconds=240)
        assert training.state == "trained", training.reason
        *_, translation = client.follow(client.translate("local/queued").id, seconds=240)
        assert translation.state == "translated", translation.reason


def test_new_work_builds_on_old_assets(registry: UpgradedRegistry, tmp_path: Path) -> None:
    registry.new.polyshare(*TRAIN, *FOREST, "--name", "forest", "--follow")
    with registry.new.client() as client:
        assert client.add_dataset(registry.new.home / "originals/packed", name="packed").version == 2
        client.fetch("local/forest@2", tmp_path)
        assert client.verify(tmp_path).verdict == "verified"
    registry.new.polyshare("audit-ledger")  # compares with the old release's audit


def test_old_model_is_reproduced_without_its_environment(registry: UpgradedRegistry, tmp_path: Path) -> None:
    cache = tmp_path / "environments"
    cache.mkdir()
    for shared in (CACHE / ".packages", *CACHE.glob("translator-sklearn-*")):  # saves downloading and compiling
        (cache / shared.name).symlink_to(shared)
    done = registry.new.polyshare("reproduce", "local/forest@1", environ={"POLYSHARE_ENVIRONMENTS": str(cache)})
    assert "installing sklearn" in done.stdout
    assert "\nMATCH: " in done.stdout


def test_old_translation_gives_the_same_answer(embedded: UpgradedRegistry) -> None:
    command = "run", "fetched/translation/model.onnx", "--input", "digit.csv"
    shutil.copy(releases.checkout(embedded.commit) / "examples" / "digit.csv", embedded.new.home)
    embedded.old.polyshare(*command, "--output", "old.npz")
    embedded.new.polyshare(*command, "--output", "new.npz")
    with np.load(embedded.new.home / "old.npz") as old, np.load(embedded.new.home / "new.npz") as new:
        assert {name: new[name].tolist() for name in old} == {name: old[name].tolist() for name in old} != {}
    embedded.new.polyshare("conform", read_json(embedded.new.home / "fetched/translation/polyshare.json")["id"])


def test_old_backup_is_restored(embedded: UpgradedRegistry, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))  # a client that has seen no ledger newer than the backup
    restored = Machine(tmp_path)
    try:
        assert restored.json("restore", str(embedded.new.home / "backup"))["assets"] == 11
        restored.up()
        found = describe(Machine(tmp_path, **releases.environ(embedded.commit)))
        for name in ("assets", "grants", "aliases", "tokens", "audit"):
            assert found[name] == embedded.before[name]
        check_assets(restored, embedded.new.home / "fetched", tmp_path / "fetched")
    finally:
        restored.clean()


def test_old_backup_names_its_damage_and_the_next_backup_mends_it(embedded: UpgradedRegistry, tmp_path: Path) -> None:
    if (embedded.new.home / "backup" / "backup.json").exists():
        pytest.skip("the backup has today's layout, whose damage tests/e2e/test_backup_losses.py covers")
    backup = Path(shutil.copytree(embedded.new.home / "backup", tmp_path / "backup"))
    digits, shared = (embedded.new.json("status", f"local/{name}@1")["id"] for name in ("digits", "shared"))
    shutil.rmtree(backup / "objects/blobs/local" / digits)
    shutil.rmtree(backup / "objects/journal" / shared)
    refusal = embedded.new.polyshare("restore", str(backup), "--data", str(tmp_path / "data"), expect=1).stderr
    assert re.search(r"local/digits@1: \S+ is missing", refusal)
    assert "local/shared@1: the journal lacks it" in refusal
    embedded.new.polyshare("backup", str(backup))
    assert embedded.new.json("check", str(backup))["damage"] == []
    assert not (backup / "registry").exists()

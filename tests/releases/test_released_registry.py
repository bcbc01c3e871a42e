"""This checkout opens a registry that an earlier release has just filled, for each format since 2.

In CI, only the oldest of them fills one. test_recorded_registries.py opens the data of the others.
"""

from __future__ import annotations

import re
import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from harness.machines import releases
from harness.machines.machine import Machine
from harness.paths import CACHE
from harness.waiting import wait_until
from polyshare.runner.sandbox import sources
from polyshare.stack.folder.formats import FORMAT
from polyshare.stack.folder.layout import read_json
from tests.releases import registries
from tests.releases.pages import check_pages

pytestmark = [pytest.mark.slow, pytest.mark.in_ci("format-2-sqlite")]

TRAIN = ("model", "add", "--dataset", "local/digits", "--image", "uv:sklearn", "--no-translate")
FOREST = ("--param", "estimator=random_forest", "--param", "n_estimators=2")
CASES = [(number, database) for number in releases.SINCE_FORMAT_2 for database in ("sqlite", "postgresql")]


@dataclass(frozen=True)
class UpgradedRegistry:
    """One home folder with both releases, and the registry's answers before and after the upgrade."""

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
        registries.fill(old, commit)
        with old.without("runner"):
            old.polyshare(*TRAIN, *FOREST, "--name", "queued")
            wait_until(lambda: old.json("status", "local/queued")["state"] == "queued")
            before = registries.describe(old)
            if database == "sqlite":
                old.polyshare("backup", "backup", environ={"POLYSHARE_ENVIRONMENTS": str(own_cache(old))})
            supervisor = old.supervisor()
            assert supervisor is not None
            supervisor.terminate()
        old.wait_until_dead()
        new.up()
        yield UpgradedRegistry(new, before, registries.describe(new))
    finally:
        new.discard()


@pytest.fixture
def embedded(registry: UpgradedRegistry) -> UpgradedRegistry:
    if not registry.new.layout.database.exists():
        pytest.skip("needs the embedded database, or does not depend on the database")
    return registry


def own_cache(old: Machine) -> Path:
    """A cache with only the queued job's environment. A release backs up all of them, and the tests have a hundred."""
    cache = old.home / "own-cache"
    reference = read_json(old.home / "fetched/forest/polyshare.json")["request"]["request"]["environment"]
    shutil.copytree(sources.definition_folder(CACHE, reference), sources.definition_folder(cache, reference))
    return cache


def test_answers_are_unchanged(registry: UpgradedRegistry) -> None:
    assert len(registry.before["assets"]) == 10
    assert registry.before["audit"]["entries"]
    registries.check_answers(registry.after, registry.before)
    assert read_json(registry.new.layout.format) == {"format": FORMAT}


def test_assets_have_their_files_and_verify(registry: UpgradedRegistry, tmp_path: Path) -> None:
    registries.check_assets(registry.new, registry.new.home / "fetched", tmp_path)
    assert registry.new.json("check")["damage"] == []
    registries.check_alias(registry.new)


def test_pages_show_the_old_assets(registry):
    with registry.new.client() as client:
        check_pages(client)


def test_old_proofs_verify_with_the_old_trust_root(registry: UpgradedRegistry) -> None:
    registries.check_proofs(registry.new)


def test_revoked_and_erased_assets_stay_so(registry: UpgradedRegistry, tmp_path: Path) -> None:
    registries.check_revoked_and_erased(registry.new, tmp_path)


def test_old_profiles_and_tokens_keep_their_rights(registry: UpgradedRegistry) -> None:
    valid, revoked = ((registry.new.home / f"{name}.token").read_text() for name in ("valid", "revoked"))
    assert registries.listed_names(registry.new, POLYSHARE_CONFIG="partner.json") == {"shared", "packed"}
    assert registries.listed_names(registry.new, POLYSHARE_TOKEN=valid) & {"digits", "private"} == {"digits"}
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
    registries.check_prediction(embedded.new)
    embedded.new.polyshare("conform", read_json(embedded.new.home / "fetched/translation/polyshare.json")["id"])


def test_old_backup_is_restored(embedded: UpgradedRegistry, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))  # a client that has seen no ledger newer than the backup
    restored = Machine(tmp_path)
    try:
        assert restored.json("restore", str(embedded.new.home / "backup"), "--undo-later-changes")["assets"] == 11
        restored.up()
        found = registries.describe(restored)
        for name in ("assets", "grants", "aliases", "tokens", "audit"):
            registries.check_answers(found[name], embedded.before[name], name)
        registries.check_assets(restored, embedded.new.home / "fetched", tmp_path / "fetched")
    finally:
        restored.discard()


def test_old_backup_names_its_damage_and_the_next_backup_mends_it(embedded: UpgradedRegistry, tmp_path: Path) -> None:
    if (embedded.new.home / "backup" / "backup.json").exists():
        pytest.skip("the backup has today's layout, whose damage tests/e2e/test_backup_losses.py covers")
    backup = Path(shutil.copytree(embedded.new.home / "backup", tmp_path / "backup"))
    digits, shared = (embedded.new.json("status", f"local/{name}@1")["id"] for name in ("digits", "shared"))
    shutil.rmtree(backup / "objects/blobs/local" / digits)
    shutil.rmtree(backup / "objects/journal" / shared)
    options = "--data", str(tmp_path / "data"), "--undo-later-changes"
    refusal = embedded.new.polyshare("restore", str(backup), *options, expect=1).stderr
    assert re.search(r"local/digits@1: \S+ is missing", refusal)
    assert "local/shared@1: the journal lacks it" in refusal
    embedded.new.polyshare("backup", str(backup))
    assert embedded.new.json("check", str(backup))["damage"] == []
    assert not (backup / "registry").exists()

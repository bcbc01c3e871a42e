"""This checkout opens the registry that each release since format 3 left in tests/vectors/registries.

Tokens expire and queued jobs have deadlines, so test_released_registry.py checks them on newly filled registries.
"""

import tarfile

import pytest

from harness.machines import releases
from harness.machines.machine import Machine
from polyshare.stack.folder.formats import FORMAT
from polyshare.stack.folder.layout import read_json
from tests.releases import registries
from tests.releases.pages import check_pages
from tests.releases.record import archive_of

pytestmark = pytest.mark.slow

CENTURY = str(100 * 365 * 86_400)  # seconds


@pytest.mark.parametrize("number", [number for number in releases.RELEASES if number > 2])
def test_recorded_registry_has_all_its_data(number, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / ".local/state"))  # the old client's memory of the ledger
    with tarfile.open(archive_of(number)) as archive:
        archive.extractall(tmp_path, filter="data")
    new = Machine(tmp_path, POLYSHARE_HUNG_SECONDS=CENTURY)  # the purge of a settled erasure would stop the store
    with new.running():
        assert read_json(new.layout.format) == {"format": FORMAT}
        recorded = read_json(tmp_path / "answers.json")
        assert len(recorded["assets"]) == 10
        del recorded["tokens"]
        registries.check_answers(registries.describe(new), recorded)
        registries.check_assets(new, tmp_path / "fetched", tmp_path / "again")
        registries.check_alias(new)
        registries.check_proofs(new)
        registries.check_revoked_and_erased(new, tmp_path)
        registries.check_prediction(new)
        with new.client() as client:
            check_pages(client)
        new.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", "today.json")
        assert registries.listed_names(new, POLYSHARE_CONFIG="today.json") == {"shared", "packed"}
        assert new.json("check")["damage"] == []

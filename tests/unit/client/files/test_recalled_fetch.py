"""Fetching meets a recall."""

import pytest

from harness.samples.folders import Meanwhile, read, write
from polyshare.errors import Conflict


@pytest.mark.parametrize("revoked", ["acme/model@2", "acme/rows@1"])
def test_a_revocation_during_a_download_leaves_the_folder_as_it_was(alice, tmp_path, revoked):
    alice.add_dataset(write(tmp_path / "rows", {"a.csv": "1"}), name="rows")
    alice.import_model(write(tmp_path / "model", {"weights": "old"}), name="model")
    alice.import_model(write(tmp_path / "model", {"weights": "new"}), name="model", trained_on=("acme/rows",))
    out = alice.fetch("acme/model@1", tmp_path / "out").folder
    with pytest.raises(Conflict, match="revoked during the download"):
        alice.fetch("acme/model@2", out, progress=Meanwhile(lambda: alice.revoke(revoked, "poisoned")))
    assert (out / "weights").read_text() == "old"
    assert read(alice.fetch("acme/model@2", out, allow_revoked=True).folder) == {"weights": "new"}


def test_a_folder_rolls_back_from_a_revoked_version(alice, tmp_path):
    for weights in ("good", "bad"):
        alice.import_model(write(tmp_path / "model", {"weights": weights}), name="model")
    out = alice.fetch("acme/model", tmp_path / "out").folder
    alice.revoke("acme/model@2", "backdoor")
    assert read(alice.fetch("acme/model", out).folder) == {"weights": "good"}


def test_a_revoked_dataset_is_repaired_in_its_folder(alice, tmp_path):
    alice.add_dataset(write(tmp_path / "rows", {"a.csv": "1", "README.md": "rows"}), name="rows")
    alice.revoke("acme/rows@1", "poisoned")
    out = alice.fetch("acme/rows@1", tmp_path / "out", allow_revoked=True).folder
    assert alice.add_dataset(write(out, {"a.csv": "2"})).version == 2

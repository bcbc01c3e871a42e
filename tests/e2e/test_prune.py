"""`polyshare usage` and `polyshare prune` on a real stack."""

import os
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from polyshare.core import api
from polyshare.core.domain.hashing import part_count
from polyshare.errors import TooLarge


def stored(stack: Machine, name: str, *options: str) -> tuple[int, int]:
    (local,) = stack.json("usage", "--organisation", "local", *options)["organisations"]
    return next((one["versions"], one["bytes"]) for one in local["names"] if one["name"] == name)


def test_kept_versions_verify_although_they_share_packs_with_pruned_ones(stack: Machine, tmp_path: Path) -> None:
    folder = tmp_path / "many"
    folder.mkdir()
    for number in range(150):
        (folder / f"{number}.bin").write_bytes(os.urandom(100))
    with stack.client() as client:
        for _ in range(4):
            (folder / "large.bin").write_bytes(os.urandom(2**20 + 1))  # not in a pack, so the packs stay the same
            *_, last = client.follow(client.add_dataset(folder, name="pruned").id)
        client.set_alias("local/pruned@2", "live")
        _, before = stored(stack, "pruned")

        asked = stack.polyshare("prune", "local/pruned", "--keep", "1", typed="n\n", expect=1)
        assert "keep: has the alias live" in asked.stdout
        assert "Erase 2 versions (2.0" in asked.stderr
        assert not stack.json("prune", "local/pruned", "--keep", "1", "--dry-run")["erased"]
        done = stack.json("prune", "local/pruned", "--keep", "1", "--yes")
        assert [one["version"] for one in done["versions"]] == [1, 3]
        assert stored(stack, "pruned", "--data", str(stack.layout.data)) == (2, before - done["bytes"])

        for version in (2, last.version):
            client.fetch(f"local/pruned@{version}", tmp_path / str(version))
            assert client.verify(tmp_path / str(version)).verdict == "verified"


def test_client_erases_more_versions_than_one_request_does(stack: Machine, tmp_path: Path) -> None:
    with stack.client() as client:
        for number in range(api.MAX_PRUNED + 2):
            (tmp_path / "n.txt").write_text(f"{number} of many versions")
            client.add_dataset(tmp_path, name="many-versions")
        plan = client.prune("many-versions", keep=1)
        done = client.prune("many-versions", keep=1, confirm=[one.id for one in plan.versions])
    assert (done.versions, done.kept, done.bytes) == (plan.versions, plan.kept, plan.bytes)


def test_upload_that_exceeds_the_disk_is_refused(stack: Machine) -> None:
    with stack.client() as client:
        size = client.usage().free_bytes + 2**32
        parts = ["0" * 64] * part_count(size)
        body = {"files": [{"path": "huge", "size": size, "digest": "sha256:" + "0" * 64, "parts": parts}]}
        with pytest.raises(TooLarge, match="the registry's disk has"):
            client._endpoint.call("POST", "register_dataset", "", api.Uploading, body)

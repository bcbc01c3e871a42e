"""A registry is copied while it runs, and restored on another machine, where everything still verifies."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from harness.machines.machine import Machine, s3
from harness.waiting import wait_until


@pytest.mark.exhaustive
def test_restored_registry_goes_on(tmp_path: Path) -> None:
    old, new = (Machine(tmp_path / name) for name in ("old", "new"))
    for machine in (old, new):
        machine.home.mkdir()
    try:
        old.up()
        (old.home / "large.bin").write_bytes(bytes(range(256)) * 80_000)  # two parts
        (old.home / "small.csv").write_text("x,y\n1,2\n")
        old.polyshare("dataset", "add", "large.bin", "--name", "large")
        token = old.polyshare("token", "create", "ci").stdout.strip()
        old.polyshare("visibility", "local/large", "public")  # the rebuild also notes this in its audit log
        first = old.json("backup", str(tmp_path / "backup"))
        old.polyshare("dataset", "add", "small.csv", "--name", "small")
        second = old.json("backup", str(tmp_path / "backup"))
        audited = old.json("audit")
        assert first["copied_bytes"] > 20_000_000
        assert second["copied_bytes"] < 100_000
        (new.home / "mine").mkdir()
        (new.home / "mine/thesis.txt").write_text("years of work")
        refused = new.polyshare("restore", str(tmp_path / "backup"), "--data", "mine", expect=1)
        assert "is not empty" in refused.stderr
        known = old.json("status", "local/large")["address"]
        old.polyshare("fetch", "local/small", "-o", "seen")
        old.polyshare("down")
        old.up()  # makes a block, but no record
        old.polyshare("verify", "seen")
        old.clean()  # this one burns down

        assert new.json("restore", str(tmp_path / "backup"), "--undo-later-changes")["assets"] == 2
        assert "another folder" in new.polyshare("restore", str(tmp_path / "backup"), expect=1).stderr
        new.polyshare("up", "--detach")
        assert new.json("audit") == audited
        assert new.json("status", "local/large")["address"] == known
        for name in ("large", "small"):
            new.polyshare("fetch", f"local/{name}", "-o", name)
            assert "refuted" not in new.polyshare("verify", name).stdout
        assert new.json("check")["well"]
        new.polyshare("verify", str(old.home / "seen"), environ={"XDG_STATE_HOME": str(old.home / ".local/state")})
        new.polyshare("list", environ={"POLYSHARE_TOKEN": token})
        new.polyshare("dataset", "add", "small/small.csv", "--name", "small")
        assert new.json("backup", str(tmp_path / "backup"))["copied_bytes"] < 100_000
    finally:
        old.clean()
        new.clean()


@pytest.mark.exhaustive
def test_erasure_after_a_restore_keeps_inbox_files_that_were_never_registered(tmp_path):
    old, new = Machine(tmp_path), Machine(tmp_path, tmp_path / "restored")
    try:
        old.up()
        with old.client() as client:
            key = client.inbox_credentials()
            for name in ("a.csv", "dataset.json"):
                s3(key).put_object(Bucket=key.bucket, Key=f"local/rows/{name}", Body=b"{}")
            wait_until(lambda: client.list().assets)
            asset = client.status("local/rows").id
        time.sleep(1)
        s3(key).put_object(Bucket=key.bucket, Key="local/rows/later.csv", Body=b"1")
        old.polyshare("backup", "backup")
        old.polyshare("down")
        new.polyshare("restore", "backup", "--undo-later-changes")
        new.up()
        with new.client() as client:
            client.erase(asset, confirm=asset)
            left = s3(client.inbox_credentials()).list_objects_v2(Bucket=key.bucket, Prefix="local/")["Contents"]
        assert [one["Key"] for one in left if one["Key"].endswith(".csv")] == ["local/rows/later.csv"]
    finally:
        old.clean()
        new.clean()

"""An upgrade of the last release's registry is undone by the steps of docs/upgrade.md, or it is refused."""

import os
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from harness.documentation.manual import blocks
from harness.machines import releases
from harness.machines.machine import Machine, polyshare_command
from harness.paths import ROOT
from harness.waiting import wait_until
from polyshare.stack.folder.formats import FORMAT, format_of
from polyshare.stack.folder.layout import Layout, read_json
from tests.releases import registries

pytestmark = pytest.mark.slow

EARLIER = max(number for number in releases.RELEASES if number < FORMAT)
TRAIN = "model", "add", "--dataset", "local/digits", "--image", "uv:sklearn", "--no-translate", "--name", "queued"


@pytest.fixture
def machines(tmp_path):
    """The running registry of the earlier release, with a dataset and a token, and this checkout in the same home."""
    old, new = Machine(tmp_path, **releases.environ(releases.RELEASES[EARLIER])), Machine(tmp_path)
    try:
        old.up()
        old.polyshare("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
        old.polyshare("fetch", "local/digits", "-o", "before")
        old.polyshare("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "recalled")
        old.polyshare("share", "local/recalled", "partner")
        (tmp_path / "ci.token").write_text(old.json("token", "create", "ci")["token"])
        yield old, new
    finally:
        new.discard()


def change_with_new_release(new):
    new.up()
    new.polyshare("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "later")
    new.polyshare("fetch", "local/later", "-o", "later")
    new.polyshare("token", "revoke", "ci")
    digits = new.json("status", "local/digits@1")["id"]
    new.polyshare("erase", digits, "--yes", digits)
    new.polyshare("revoke", "local/recalled@1", "--reason", "it's poisoned")
    new.polyshare("unshare", "local/recalled@1", "partner")
    new.polyshare("down")


def run_steps(machine, quotation):
    """Run a block of the manual, with the machine's release."""
    (steps,) = (block for _, block in blocks("docs/upgrade.md") if quotation in block)
    environ = {**machine.environ, "PATH": f"{Path(polyshare_command()).parent}:{os.environ['PATH']}"}
    command = ["sh", "-ec", steps.replace("/var/lib/polyshare", str(machine.layout.data))]
    subprocess.run(command, env=environ, cwd=machine.home, check=True, timeout=120)


def check_earlier_registry(old, names):
    old.up()
    old.polyshare("trust", "accept", "--yes")
    assert registries.listed_names(old, POLYSHARE_TOKEN=(old.home / "ci.token").read_text()) == names
    old.polyshare("fetch", "local/digits", "-o", "again")
    assert [old.json("verify", folder)["verdict"] for folder in ("before", "again")] == ["verified"] * 2
    assert old.json("check")["damage"] == []
    old.polyshare("dataset", "add", str(ROOT / "examples/digit.csv"), "--name", "new")


def test_the_saved_copy_runs_with_the_earlier_release(machines):
    old, new = machines
    with old.without("runner"):
        old.polyshare(*TRAIN, "--param", "estimator=random_forest", "--param", "n_estimators=2")
        wait_until(lambda: old.json("status", "local/queued")["state"] == "queued")
        old.supervisor().terminate()
    old.wait_until_dead()
    change_with_new_release(new)
    assert f"has format {FORMAT}" in old.polyshare("up", expect=1).stderr

    run_steps(new, "--dry-run")
    run_steps(old, "mv /var/lib/polyshare")
    check_earlier_registry(old, {"digits", "recalled", "queued"})
    wait_until(lambda: old.json("status", "local/queued")["state"] == "trained", 240)

    run_steps(old, "sh withdrawals.sh")
    assert old.json("token", "list")["tokens"] == []
    assert old.json("status", "local/digits@1")["erased"]
    assert "it's poisoned" in old.polyshare("status", "local/recalled@1", expect=None).stdout
    assert old.json("grants", "local/recalled@1")["grants"] == []


@pytest.mark.exhaustive
def test_without_room_for_a_copy_the_upgrade_needs_a_recent_backup(machines):
    old, new = machines
    old.polyshare("backup", "yesterday")
    old.polyshare("down")
    yesterday = time.time() - 25 * 3600
    os.utime(old.layout.data / "backed-up", (yesterday, yesterday))
    with (old.layout.store / "sparse").open("wb") as larger_than_the_disk:
        larger_than_the_disk.truncate(shutil.disk_usage(old.home).total)
    for command in (("up",), ("up", "--detach"), ("rebuild",)):
        refusal = new.polyshare(*command, expect=1).stderr
        assert "could not be undone: a copy of the registry needs" in refusal
    assert format_of(old.layout) == EARLIER

    new.polyshare("backup", "backup")
    change_with_new_release(new)
    old.layout.data.rename(old.home / "upgraded")
    (erasure,) = (
        command
        for command in new.json("restore", "backup", "--later", "upgraded", "--data", "restored")["repeated"]
        if command.startswith("polyshare erase")
    )
    assert read_json(old.home / "before/polyshare.json")["id"] in erasure
    old.polyshare("restore", "backup", "--undo-later-changes")
    check_earlier_registry(old, {"digits", "recalled"})


def test_a_rebuild_saves_the_registry_even_if_its_database_is_damaged(machines):
    old, new = machines
    old.polyshare("down")
    old.layout.database.write_bytes(b"damaged")
    assert new.json("rebuild")["assets"] == 2
    saved = Layout(old.layout.data / f"saved/format-{EARLIER}")
    assert (format_of(saved), saved.database.read_bytes()) == (EARLIER, b"damaged")

"""The tests of registry/operations/governance/test_erased_paths.py on the command line."""

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, BOB
from polyshare.cli import main

BOTH = {"meier/rows.csv": b"1\n", "olsen/rows.csv": b"2\n"}
OLSEN = {"olsen/rows.csv": b"2\n"}


def erased(world, assets):
    return [world.get("query_status", f"/{asset}").erased for asset in assets]


def test_the_command_names_models_with_rows_and_fails_if_a_version_remains(late, capsys):
    with late.server.lock:
        world = late.world
        versions = [world.dataset(BOTH, caller, name="d").id for caller in (BOB, ALICE)]
        world.model(versions[1], name="m", translate=False)
        ManualJob(world).complete({"staff.csv": b"1\n"}, metadata={"row_values": "rows: the table staff.csv"})
        world.dataset(OLSEN, name="d")
        world.settle()
    command = ["erase", "acme/d", "--containing", "meier"]
    assert main([*command, "--dry-run"]) == 0
    shown = capsys.readouterr().out
    assert "contain rows of their data, and stay unless you add --descendants: acme/m@1" in shown
    assert f"--yes {versions[1]}" in shown
    assert main([*command, "--yes", versions[1]]) == 1
    assert erased(world, versions) == [False, True]

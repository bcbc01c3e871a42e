"""The tests of registry/operations/governance/test_same_files.py on the command line."""

import shlex

import pytest

from harness.worlds.world import ALICE
from polyshare.cli import main


def status(world, ref, caller=ALICE):
    return world.get("query_status", "/" + ref.replace("/", "%2F"), caller)


@pytest.fixture
def polyshare(late, capsys):
    def run(command, code=0):
        assert main(shlex.split(command)) == code, capsys.readouterr()
        return "".join(capsys.readouterr())

    return run


def test_commands_after_an_edit(late, polyshare):
    polyshare("edit acme/late --meta licence=MIT")
    assert "acme/late@2" in polyshare("revoke acme/late@3 --dry-run")
    for command in ("revoke acme/late@3 --reason x", "erase acme/late@3", "visibility acme/late@3 private"):
        assert "also those of acme/late@2" in polyshare(command, code=1)
    polyshare("revoke acme/late@3 --reason x --same-files all")
    assert polyshare("status acme/late@2").splitlines()[0].endswith("revoked")
    assert status(late.world, "acme/late").version == 1
    edited = status(late.world, "acme/late@3").id
    polyshare(f"erase {edited} --yes {edited} --same-files all")
    assert status(late.world, "acme/late@2").erased


def test_status_begins_with_the_recall_of_a_source(late, polyshare):
    polyshare("revoke acme/parcels@1 --reason x")
    assert polyshare("status acme/late@1").splitlines()[0].endswith("source revoked")


def test_a_nightly_upload_needs_the_option(late, polyshare, tmp_path):
    (folder := tmp_path / "night").mkdir()
    (folder / "a.csv").write_text("a\n1\n")
    upload = f"dataset add {shlex.quote(str(folder))} --name night"
    polyshare(upload)
    polyshare("revoke acme/night@1 --reason poisoned")
    assert "--allow-revoked" in polyshare(upload, code=1)
    assert "acme/night@2" in polyshare(f"{upload} --allow-revoked")

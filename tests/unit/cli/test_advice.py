"""Commands name the exact version, warn of recalls, and suggest commands that are safe to run later."""

import shlex
import sys

import pytest

from harness.samples.folders import write
from harness.samples.parcels import HEADER, parcels, text
from harness.worlds.served_model import REF
from polyshare.cli import main


@pytest.fixture
def polyshare(late, capsys, monkeypatch):
    monkeypatch.chdir(late.home)

    def run(command):
        assert main(shlex.split(command)) == 0, capsys.readouterr().err
        return capsys.readouterr().out

    return run


def test_advice_of_revoke_spares_the_version_of_a_rollback(late, polyshare):
    polyshare("alias set acme/parcels@1 current")
    assert "dry run: acme/parcels@1 " in polyshare("revoke acme/parcels@current --dry-run")
    said = polyshare("revoke acme/parcels@current --reason 'wrong labels'")
    assert "polyshare alias set acme/late@VERSION production" in said
    late.world.dataset({"good.csv": b"1,2\n"}, name="parcels")
    polyshare("alias set acme/parcels@2 current")

    polyshare(said.partition("run polyshare ")[2].splitlines()[0])
    assert "REVOKED: polyshare show acme/late@1" in polyshare("status acme/late@1")
    assert "REVOKED" not in polyshare("status acme/parcels@2")


def test_alias_list_warns_until_the_alias_leaves_a_recalled_version(late, polyshare):
    late.revoke(1)
    assert "production points to version 1, which is REVOKED" in polyshare("alias list acme/late")
    late.move(2)
    assert "warning" not in polyshare("alias list acme/late")
    polyshare("revoke acme/parcels@1 --reason poisoned")
    assert "version 2, which was made from a REVOKED asset" in polyshare("alias list acme/late")


def test_audit_shows_names_and_dates(polyshare):
    polyshare("share acme/late@1 partner --until 2090-01-31")
    newest = polyshare("audit --asset acme/late@1").splitlines()[1]
    assert newest.endswith("acme/late@1  with=partner expires=2090-01-31 00:00:00")


def test_run_needs_consent_to_a_revoked_source_in_a_fetched_folder(late, polyshare, monkeypatch):
    late.govern("revoke", "acme/parcels@1", {"reason": "poisoned"})
    polyshare(f"fetch {REF} --onnx -o folder --allow-revoked")
    (late.home / "rows.csv").write_text(text(parcels(2), HEADER))
    monkeypatch.setattr(sys, "platform", "darwin")  # so it needs no sandbox
    assert main(["run", "folder", "--input", "rows.csv"]) == 1
    assert "revoked source: dataset acme/parcels@1" in polyshare("run folder --input rows.csv --allow-revoked")


def test_partner_sees_the_columns_of_the_split_that_is_scored(late, polyshare):
    files = {"train/a.csv": b"patient,dose,effect\n1,2,3\n", "validation/a.csv": b"dose,effect\n2,3\n"}
    late.world.dataset(files, name="trial")
    late.world.settle()
    assert "partner sees the columns dose " in polyshare("share acme/trial@1 partner --evaluate-only 1 --show-columns")


def test_alias_set_says_when_followers_have_no_translation(late, polyshare):
    late.world.imported(name="plain")
    assert "it has no ONNX translation. Run: polyshare translate acme/plain@1" in polyshare(
        "alias set acme/plain@1 live"
    )
    assert "warning" not in polyshare("alias set acme/late@1 live")


@pytest.mark.parametrize(
    ("files", "image"),
    [(["README.md", "good/1.JPG", "rusty/2.png"], "uv:torch"), (["plot.png", "rows.csv"], "uv:sklearn")],
)
def test_the_hint_after_a_dataset_names_a_trainer_that_takes_it(late, polyshare, files, image):
    write(late.home / "data", {file: file for file in files})
    assert f"--image {image} " in polyshare("dataset add data --name new")

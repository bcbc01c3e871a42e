"""Approvals, comparisons and skipped versions in the terminal, and in the proofs that it checks."""

import json
import re
import shlex
import time

import pytest

from harness.proofs.verdicts import in_javascript
from harness.samples.costs import PROGRAM, cost_of_rule, holdout
from harness.samples.parcels import write
from harness.worlds.retrained import NAME, PARAMETERS, night, prepare, upload
from harness.worlds.scored_models import ROWS, add_model
from harness.worlds.vouched_registry import vouched_registry
from harness.worlds.world import ADMIN
from polyshare.cli import main
from polyshare.client.profile import save_profile


@pytest.fixture
def registry(tmp_path, monkeypatch):
    with vouched_registry(tmp_path / "registry") as (server, profile):
        server.trust = profile.ledger
        saved = {"url": profile.url, "token": server.token(ADMIN), "organisation": "acme", "ledger": profile.ledger}
        save_profile(tmp_path / "profile.json", saved)
        monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
        monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
        monkeypatch.chdir(tmp_path)
        yield server


@pytest.fixture
def polyshare(registry, capsys):
    def run(command):
        assert main(shlex.split(command)) == 0, capsys.readouterr().err
        return capsys.readouterr().out

    return run


def test_an_approval_reaches_the_history_and_both_verifiers(registry, polyshare, tmp_path):
    prepare(registry.world)
    assert "production requires an approval" in polyshare("alias require acme/late@production --approval")
    night(registry.world)
    assert "to approve it: polyshare alias set acme/late@2 production" in polyshare("alias list acme/late")
    assert re.search(r"acme/late@2 +model +needs approval", polyshare("list late"))
    assert "skips this model of a retraining rule: needs approval" in polyshare("status acme/late@2")
    polyshare("fetch acme/late -o plain")
    assert "skips all newer usable versions: 2 (needs approval)" in polyshare("verify plain")

    shown = polyshare("alias set acme/late@2 production --reason 'ticket 7'")
    assert re.search(r"production +2 .*\(current\) +ada +ada +ticket 7", shown)
    then = time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(registry.clock.now() + 2))
    shown = " ".join(polyshare(f"alias list acme/late --at {then}").split())
    assert "approved by ada reason ticket 7 data acme/parcels@2 scores on acme/march@1: accuracy 0.92" in shown
    assert "no version" in polyshare("alias list acme/late --at 2020-01-01")

    polyshare("fetch acme/late@production -o approved")
    assert "; approved by ada; reason: ticket 7" in polyshare("verify approved --offline")
    case = {"trust": registry.trust, "document": (tmp_path / "approved/polyshare.json").read_text(), "files": {}}
    (answer,) = in_javascript([case])
    assert [claim[1] for claim in answer["claims"] if claim[2].endswith("by ada; reason: ticket 7")] == ["proven"]


def test_alias_set_compares_two_versions_on_their_unseen_rows_without_a_further_command(registry, polyshare):
    world = registry.world
    prepare(world, is_good=False)
    world.model(upload(world, rows=ROWS[:60], name="other").id, name="late", parameters=PARAMETERS)
    world.settle()
    world.deliver = lambda deliver=world.deliver: deliver() + world.runner.run_next() + deliver()
    for version in (2, 1):
        polyshare(f"evaluate acme/late@{version} --dataset acme/march --wait")
    assert re.search(r"production +2 .*current", polyshare("alias set acme/late@2 production"))
    shown = polyshare("evaluate acme/late@2 --dataset acme/march --against acme/late@1 --wait")
    assert re.search(
        r"the 90 rows that neither model was trained on\nMETRIC +acme/late@2 +acme/late@1\naccuracy +1 ", shown
    )
    assert len(world.get("evaluate", f"/{NAME}@2/evaluations").evaluations) == 2


def test_a_paused_rule_is_resumed_with_its_data_and_its_training(registry, polyshare):
    prepare(registry.world)
    registry.world.govern("revoke", upload(registry.world).id, {"reason": "poisoned"})
    assert "the rule is paused" in polyshare("alias list acme/late")
    polyshare("alias retrain acme/late@production --resume")
    assert night(registry.world).outcome == "promoted"


def test_a_scoring_program_reaches_requirements_rankings_and_both_verifiers(registry, polyshare, tmp_path):
    add_model(registry.world)
    files = holdout(ROWS)
    registry.world.dataset(files, ADMIN, name="march", visibility="private")
    registry.world.settle()
    write(tmp_path / "costs", {"score.py": PROGRAM, "copy.txt": files["late.txt"]})
    program = "--source costs --model-inputs parcels.csv --lower-is-better cost --program-param missed=2.5"
    shown = polyshare(f"alias require acme/late@production --dataset acme/march {program} --no-worse cost")
    label, full_hash = re.search(r"no worse (cost@\w{12}) on .*missed=2.5 \(hash (\w{64})", shown, re.DOTALL).groups()

    found = json.loads(polyshare("evaluate acme/late --dataset acme/march --for-alias production --wait --json"))
    assert found["scores"][label] == {"value": cost_of_rule(ROWS, 2.5)}
    assert found["id"] in polyshare(f"evaluate acme/late --dataset acme/march {program}")
    source = json.loads(polyshare(f"status {found['scorer']['source']} --json"))
    assert (source["visibility"], "copy.txt" in polyshare(f"show {source['id']} --files")) == ("private", False)
    assert re.search(rf"lower is better\n.*{label}\s+1 +acme/late@1", polyshare("leaderboard acme/march --sort cost"))
    assert "met by" in polyshare("alias set acme/late@1 production")
    assert "partner gets cost from" in polyshare(f"share acme/march partner --evaluate-only 2 {program}")
    assert main(shlex.split("evaluate acme/late --dataset acme/march --source costs")) != 0

    polyshare(f"fetch {found['id']} -o scores")
    (claim,) = (one for one in json.loads(polyshare("verify scores --json"))["claims"] if one["name"] == "scores")
    assert f"{label} {cost_of_rule(ROWS, 2.5):.4f}" in claim["detail"]
    assert claim["detail"].endswith(f"the scoring program score.py with the hash {full_hash}")
    document, result = ((tmp_path / "scores" / name).read_text() for name in ("polyshare.json", "evaluation.json"))
    case = {"trust": registry.trust, "document": json.loads(document), "files": {"evaluation.json": result}}
    assert ["scores", "proven", claim["detail"]] in in_javascript([case])[0]["claims"]

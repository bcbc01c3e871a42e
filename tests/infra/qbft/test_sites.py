"""The tutorial of deliveries, with an origin whose records are on four validators."""

import json
import time
from dataclasses import replace

from harness.documentation.sites import follow_tutorial
from harness.machines.machine import Machine
from harness.waiting import wait_until
from polyshare.verify.ledger.record import trust_root_document


def use_validators(lab, anchoring, writer_key):
    """Give the functions of an empty embedded registry the settings that they have on a cluster."""
    root = trust_root_document(replace(anchoring.trust_root, finality=anchoring.ledger().finality()))
    ledger = {"ledger_rpc": anchoring.network.urls, "ledger_key_file": str(writer_key), "trust_root": root}
    settings = json.loads(lab.layout.settings.read_text()) | ledger | {"ledger_public_rpc": ""}
    lab.layout.settings.write_text(json.dumps(settings))
    earlier = lab.part("functions")
    lab.kill("functions")
    wait_until(lambda: lab.part("functions") not in (None, earlier))
    wait_until(lambda: lab.polyshare("list", expect=None).returncode == 0)
    (lab.home / "validators.json").write_text(json.dumps(root))
    lab.polyshare("trust", "pin", "validators.json")


def test_a_model_that_validators_vouch_for_is_served_at_another_site_until_its_recall_arrives(anchoring, tmp_path):
    with Machine(tmp_path).running() as lab:
        use_validators(lab, anchoring, tmp_path / "writer.key")
        verified, shown = follow_tutorial(lab)
        for folder in ("first", "second"):  # the proofs have different blocks with the same state
            time.sleep(3)
            lab.polyshare("fetch", "local/penguins", "-o", folder)
    assert verified.startswith("VERIFIED\n")
    for report in (verified, shown):
        assert "of 4 validators" in report

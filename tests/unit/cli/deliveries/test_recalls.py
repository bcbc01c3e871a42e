"""A recall at the origin reaches the receiver with the next delivery, and nothing undoes it."""

import itertools
import json

import pytest

import polyshare as library
from harness.worlds.scored_models import translation
from harness.worlds.sites import DOCUMENT, PRODUCTION, files_in, in_browser
from harness.worlds.world import ADMIN, ALICE, BOB
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Conflict, Mismatch
from polyshare.verify import verify

OTHER_WEIGHTS = translation()["model.onnx"] + b"\x32\x01x"  # a doc_string in the wire format


def erase(site, asset):
    site.world.govern("erase", asset, {"confirm": asset}, ADMIN)
    site.world.settle()


@pytest.mark.parametrize("recalled", ["model", "translation", "data", "erased model"])
def test_a_recall_arrives_and_no_older_delivery_undoes_it(sites, polyshare, recalled):
    imported = sites.receive(sites.deliver())
    client = sites.receiver.client()
    client.set_alias(imported.model.id, "production")
    served = sites.origin.client().status(sites.model.id).translation
    if recalled == "erased model":
        erase(sites.origin, sites.model.id)
    revoked = {"translation": served, "data": sites.data.id}.get(recalled, sites.model.id)
    assert f"polyshare export {served} --as delivery" in polyshare(sites.origin, f"revoke {revoked} --reason bad")

    assert "only the recall" in polyshare(sites.origin, f"export {PRODUCTION} --as delivery -o recall")
    assert files_in(sites.folder / "recall").keys() == {DOCUMENT}
    assert polyshare(None, "verify recall --offline", expect=1).startswith("REVOKED")
    assert in_browser(sites.folder / "recall", sites.origin)["summary"] == "REVOKED"
    with pytest.raises(Conflict, match="only a recall"):
        library.load("recall")

    assert "because its origin has recalled it" in polyshare(sites.receiver, "model import recall")
    sites.receiver.rebuild()
    with pytest.raises(Conflict, match="has recalled this model"):
        sites.receive()
    for use in (client.load, lambda ref: client.fetch(imported.translation, "copy")):
        with pytest.raises(Conflict, match="recalled by its origin"):
            use(PRODUCTION)
    assert sites.receiver.client().deliver(PRODUCTION, "further").model is None
    assert client.status(imported.model.id).revoked == (recalled != "translation")

    erase(sites.receiver, imported.model.id)
    with pytest.raises(Conflict, match="has recalled this model"):
        sites.receive()


def test_the_reason_arrives_although_the_clock_moves_during_the_revocation(sites, monkeypatch):
    first = sites.receive(sites.deliver())
    sites.data = sites.origin.world.dataset(translation() | {"model.onnx": OTHER_WEIGHTS})
    sites.approve(sites.train())
    with monkeypatch.context() as patch:
        patch.setattr(sites.origin.world.clock, "now", itertools.count(sites.origin.world.clock.now()).__next__)
        sites.origin.revoke(sites.model.id, "the scale was off")
    sites.receive(sites.deliver(name="later"))
    assert "the scale was off" in sites.receiver.client().document(first.model.id).revoked.reason


def test_a_model_keeps_its_reason_if_its_translation_has_another(sites):
    imported = sites.receive(sites.deliver())
    sites.origin.revoke(sites.origin.client().status(sites.model.id).translation, "too slow")
    sites.origin.revoke(sites.model.id, "the scale was off")
    sites.receive(sites.deliver())
    assert "the scale was off" in sites.receiver.client().document(imported.model.id).revoked.reason


def test_the_first_import_of_a_recalled_model_is_refused_and_remembered(sites):
    sites.deliver()
    sites.origin.revoke(sites.model.id)
    recall = sites.deliver(name="recall")
    for folder in (recall, sites.stick):
        with pytest.raises(Conflict, match=r"has recalled this model.*backdoor"):
            sites.receive(folder)
    assert sites.receiver.stored() == ([], {})


def test_the_delivery_of_the_next_version_recalls_the_earlier_one(sites):
    first = sites.receive(sites.deliver(), caller=ALICE)
    sites.receiver.world.govern("visibility", first.model.id, {"visibility": "organisation"})
    sites.data = sites.origin.world.dataset(translation() | {"model.onnx": OTHER_WEIGHTS})
    sites.approve(sites.train())
    never_delivered = sites.train()
    for model in (sites.model, never_delivered):
        sites.origin.revoke(model.id, f"version {model.version} is bad")
    later = sites.deliver(name="later")
    assert verify(later, sites.origin.root).summary == in_browser(later, sites.origin)["summary"] == "VERIFIED"
    assert "version 3" not in (later / DOCUMENT).read_text()
    (later / ".DS_Store").touch()
    with pytest.raises(Mismatch, match=r"(?s)\.DS_Store.*these are revoked: acme/late@1"):
        sites.receive(later, caller=BOB)
    (later / ".DS_Store").unlink()
    second = sites.receive(later, caller=BOB)
    assert (second.model.version, second.recalled) == (2, ["acme/late@1", first.translation])
    assert not sites.receiver.client(BOB).status(second.model.id).revoked


def test_the_files_of_a_recalled_version_come_back_only_on_request_and_as_another_version(sites, polyshare):
    sites.receive(sites.deliver())
    sites.approve(sites.train())
    sites.origin.revoke(sites.model.id)
    sites.deliver(name="later")
    assert "--allow-revoked" in polyshare(sites.receiver, "model import later", expect=1)
    assert "imported acme/late@2" in polyshare(sites.receiver, "model import later --allow-revoked")
    assert "has recalled this model" in polyshare(sites.receiver, "model import stick --allow-revoked", expect=1)


def test_a_recall_replaces_the_document_on_the_same_stick_and_needs_no_intact_file(sites):
    imported = sites.receive(sites.deliver(), caller=ALICE)
    sites.origin.revoke(sites.model.id)
    (sites.stick / ".DS_Store").touch()
    assert verify(sites.deliver(), sites.origin.root).summary == "REVOKED"
    (sites.stick / "onnx/model.onnx").write_bytes(b"damaged")
    found = sites.receive(caller=BOB)
    assert (found.recalled, found.recalled_unlisted) == ([], 2)
    assert sites.receiver.client(ALICE).status(imported.model.id).revoked


def test_a_recall_reaches_an_erased_import_whose_copies_are_on_devices(sites):
    imported = sites.receive(sites.deliver())
    erase(sites.receiver, imported.model.id)
    sites.receiver.rebuild()
    sites.origin.revoke(sites.model.id)
    sites.receive(sites.deliver(name="recall"))
    assert sites.receiver.client().status(imported.translation).revoked


def test_a_recall_needs_a_proof_and_reaches_only_the_importing_organisation(sites):
    stranger = Caller("sam", {"other": Role.ADMIN})
    sites.receiver.client(stranger).trust_origin(sites.origin.trust_file, "acme")
    ours, theirs = sites.receive(sites.deliver()), sites.receive(caller=stranger)
    before = json.loads((sites.stick / DOCUMENT).read_text())["delivered"]["model"]["proof"]
    sites.origin.revoke(sites.model.id)
    recall = sites.deliver(name="recall")
    sites.receive(recall, caller=stranger)
    assert sites.receiver.client(stranger).status(theirs.model.id).revoked

    document = json.loads((recall / DOCUMENT).read_text())
    document["recalls"][0]["proof"] = before
    (recall / DOCUMENT).write_text(json.dumps(document))
    with pytest.raises(Mismatch, match="shows no revocation"):
        sites.receive(recall)
    assert not sites.receiver.client().status(ours.model.id).revoked

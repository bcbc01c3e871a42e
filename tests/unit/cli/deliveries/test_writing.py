"""What a delivery has and hides, and what somebody without a registry can do with it."""

import io
import json
import pickle
import random
import sys
import tarfile

import pytest

import polyshare as library
from harness.samples.parcels import HEADER, parcels, text
from harness.worlds.scored_models import add_model, add_rows, evaluate, translation
from harness.worlds.served_model import LABELS, ROWS
from harness.worlds.sites import DOCUMENT, PRODUCTION, files_in, in_browser, two_sites
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL
from polyshare.errors import Conflict, Forbidden, Invalid, Mismatch, NotFound
from polyshare.verify import verify


def claims_of(report):
    return {claim.name: claim for claim in report.claims}


@pytest.mark.parametrize("vouched_by", ["log", "validators"])
def test_both_verifiers_prove_the_data_the_training_the_scores_and_the_approval(tmp_path, monkeypatch, vouched_by):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with two_sites(tmp_path, vouched_by) as sites:
        stick = sites.deliver()
    report = verify(stick, sites.origin.root, max_age=600)
    claims = claims_of(report)
    assert (report.summary, report.subject) == ("VERIFIED", "delivery of the model acme/late@1")
    assert sites.data.id in claims["made from"].detail
    assert claims["licences"].detail == f"CC-BY-4.0 for the dataset {sites.data.id}"
    assert f"on the dataset {sites.rows.id}: accuracy 0.9200" in claims["scores"].detail
    assert claims["alias"].detail.endswith("; approved by ada; reason: ticket 7")
    proven = "identity", "ONNX identity", "made from", "training", "licences", "scores", "alias", "not revoked", "fresh"
    assert {claims[name].outcome for name in proven} == {"proven"}

    browser = in_browser(stick, sites.origin)
    assert (browser["summary"], browser["subject"]) == (report.summary, report.subject)
    assert [claim[:2] for claim in browser["claims"]] == [[one.name, one.outcome] for one in report.claims[:-1]]
    for name in ("licences", "scores", "alias"):
        assert [name, "proven", claims[name].detail] in browser["claims"]


def test_a_receiver_without_a_registry_verifies_runs_and_loads_it(sites, polyshare, monkeypatch):
    shown = polyshare(sites.origin, f"export {PRODUCTION} --as delivery -o stick")
    assert "alias acme/late@production scores of 1 evaluation" in shown
    assert polyshare(None, "verify stick --offline").startswith("VERIFIED")
    (sites.folder / "rows.csv").write_text(text(parcels(5, 1, whole_year=False), HEADER))
    with monkeypatch.context() as patched:
        patched.setattr(sys, "platform", "darwin")  # so it needs no sandbox
        polyshare(sites.receiver, "run stick --trust origin.json --input rows.csv")
        polyshare(None, "run stick --input rows.csv -o answers.json")
    assert [row["label"] for row in json.loads((sites.folder / "answers.json").read_text())] == LABELS
    in_worker = pickle.loads(pickle.dumps(library.load("stick")))
    assert (in_worker.version, in_worker.predict(ROWS).outputs["label"].tolist()) == ("acme/late@1", LABELS)

    (sites.stick / "model/model.onnx").write_bytes(b"other")
    with pytest.raises(Mismatch, match=r"model: changed since registration: model\.onnx"):
        library.load("stick")
    assert "with --trust" in polyshare(sites.receiver, "verify stick", expect=2)


def paths_of(value, above=()):
    if isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from paths_of(inner, (*above, key))
    elif value is not None and "nodes" not in above:  # the proofs of fakes have many nodes that no check reads
        yield above


def without_reason(report):
    return [(claim.name, claim.outcome, claim.detail.replace(": backdoor", "")) for claim in report.claims]


def altered(value):
    if isinstance(value, str):
        return value[:-1] + ("1" if value.endswith("0") else "0")
    return not value if isinstance(value, bool) else value + 1


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(1, 20))])
def test_no_change_of_the_document_alters_a_proven_claim(sites, seed):
    sites.deliver(name="first")
    sites.approve(sites.train())
    sites.origin.revoke(sites.model.id)
    stick = sites.deliver()
    original = (stick / DOCUMENT).read_text()
    claims = without_reason(verify(stick, sites.origin.root))
    browser_claims = in_browser(stick, sites.origin)["claims"]
    paths = list(paths_of(json.loads(original)))
    own = [path for path in paths if path[:2] not in {("delivered", "model"), ("delivered", "translation")}]
    refused = 0
    for *above, key in random.Random(seed).sample(own, 12):
        holder = document = json.loads(original)
        for step in above:
            holder = holder[step]
        holder[key] = altered(holder[key])
        (stick / DOCUMENT).write_text(json.dumps(document))
        report, browser = verify(stick, sites.origin.root), in_browser(stick, sites.origin)
        assert (report.exit_code == 0) == (browser["exitCode"] == 0), (above, key)
        refused += report.exit_code != 0
        if report.exit_code == 0:  # at most, the reason of a recall is no longer proven
            assert without_reason(report) == claims, (above, key)
            assert [claim[:2] for claim in browser["claims"]] == [claim[:2] for claim in browser_claims]
    assert refused >= 6


def test_parts_of_another_model_are_refuted(sites):
    first = json.loads((sites.deliver(name="first") / DOCUMENT).read_text())["delivered"]
    sites.approve(sites.train())
    stick = sites.deliver()
    original = (stick / DOCUMENT).read_text()
    causes = {"translation": "from another model", "scores": "no evaluation of this", "move": "about another asset"}
    for part, cause in causes.items():
        document = json.loads(original)
        document["delivered"][part] = first[part]
        (stick / DOCUMENT).write_text(json.dumps(document))
        report, browser = verify(stick, sites.origin.root), in_browser(stick, sites.origin)
        assert (report.verdict, browser["verdict"]) == ("mismatch", "mismatch")
        assert cause in str(report.claims)
        assert cause in str(browser["claims"])


def test_it_has_no_private_name_and_only_scores_that_its_maker_may_disclose(sites):
    assert b"secret" not in b"".join(files_in(sites.deliver()).values())
    scores = json.loads((sites.stick / DOCUMENT).read_text())["delivered"]["scores"]
    disclosed = {field["name"] for field in scores[0]["measured"]}
    assert disclosed - {"rows", "seen_rows"} == {
        name for name in disclosed if name.startswith("metric_") and "baseline" not in name
    }

    world = sites.origin.world
    rows = add_rows(world, BOB, name="of-bob", metadata={"licence": "internal"})
    model = add_model(world, ALICE, translation(positive="no"), name="other", trained_on=[sites.data.id])
    evaluate(world, model, rows)
    world.govern("require", model.id, {"alias": "best", "dataset": rows.id, "where": ["accuracy>0"]}, ADMIN)
    world.govern("alias", model.id, {"alias": "best"})
    client = sites.origin.client(ALICE)
    assert client.deliver("acme/other@best", "hidden").scores == 0
    for dataset, owner in (rows, BOB), (sites.data, ALICE):
        world.govern("visibility", dataset.id, {"visibility": "public"}, owner)
    assert client.deliver("acme/other@1", "public").scores == 1
    assert "acme/secret-parcels@1" in claims_of(verify(sites.folder / "public", sites.origin.root))["made from"].detail


def test_only_those_who_can_share_it_deliver_it_and_the_audit_log_has_them(sites):
    sites.origin.world.govern("share", sites.model.id, {"organisation": "other"})
    for caller in (BOB, CAROL):
        with pytest.raises((Forbidden, NotFound)):
            sites.deliver(caller=caller)
    assert not sites.stick.exists()
    with pytest.raises(Invalid, match="only models are delivered"):
        sites.deliver(sites.data.id)
    sites.deliver(caller=ALICE)
    entries = sites.origin.client().audit(asset=sites.model.id).entries
    assert [entry.subject for entry in entries if entry.action == "deliver"] == ["alice"]


def test_values_of_rows_need_a_confirmation_at_both_sites(sites):
    files = translation() | {"rows.csv": b"a,b\n1,2\n"}
    add_model(sites.origin.world, files=files, name="rows", trained_on=[sites.rows.id])
    with pytest.raises(Conflict, match=r"acme/rows@1 contains a table.* receivers of the delivery.*--reveal rows"):
        sites.deliver("acme/rows")
    assert not sites.stick.exists()
    model = sites.receive(sites.deliver("acme/rows", reveal=["rows"]), visibility="organisation").model
    client = sites.receiver.client()
    assert client.status(model.id).visibility == "private"
    with pytest.raises(Conflict, match=r"a table, which may be rows, in rows\.csv.*--reveal rows"):
        client.share(model.id, "other")
    client.share(model.id, "other", reveal=["rows"])


def test_the_dry_run_of_an_erasure_lists_the_deliveries_even_after_a_rebuild(sites, polyshare):
    assert "delivery" not in polyshare(sites.origin, f"erase {sites.data.id} --dry-run")
    sites.deliver()
    sites.origin.rebuild()
    for ref in (sites.data.id, "acme/late@1"):
        assert "acme/late@1 has left in a delivery" in polyshare(sites.origin, f"erase {ref} --dry-run")


def test_a_folder_is_completed_or_renewed_but_never_overwritten(sites):
    complete = files_in(sites.deliver())
    for path in (DOCUMENT, "onnx/model.onnx"):
        (sites.stick / path).unlink()
    before = sites.origin.server.downloaded
    assert files_in(sites.deliver()).keys() == complete.keys()
    assert sites.origin.server.downloaded - before == len(complete["onnx/model.onnx"])

    complete = files_in(sites.stick)
    sites.approve(sites.train())
    with pytest.raises(Conflict, match="has another delivery"):
        sites.deliver()
    assert files_in(sites.stick) == complete
    for path in ("notes.txt", "model/model.onnx"):
        (sites.stick / path).write_text("mine")
        with pytest.raises(Conflict, match="has other files"):
            sites.deliver("acme/late@1")
        assert (sites.stick / path).read_text() == "mine"
        (sites.stick / path).unlink()


def test_an_image_has_the_folder_and_the_same_digest_each_time(sites, polyshare):
    client = sites.origin.client()
    first = client.deliver(PRODUCTION, "first", oci=True)
    sites.origin.world.clock.time += 100
    sites.origin.world.dataset()
    sites.origin.rebuild()
    assert f"digest {first.digest}" in polyshare(sites.origin, f"export {PRODUCTION} --as oci -o second")
    assert files_in(first.folder) == files_in(sites.folder / "second")

    def blob(descriptor):
        return (first.folder / "blobs" / descriptor["digest"].replace(":", "/")).read_bytes()

    images = json.loads(blob({"digest": first.digest}))["manifests"]
    assert [image["platform"]["architecture"] for image in images] == ["amd64", "arm64"]
    for layer in json.loads(blob(images[1]))["layers"]:
        with tarfile.open(fileobj=io.BytesIO(blob(layer))) as archive:
            archive.extractall("root", filter="data")
    assert verify(sites.folder / "root/models", sites.origin.root).summary == "VERIFIED"
    assert f"digest {first.digest}" in polyshare(None, "export root/models --as oci -o third")
    assert "exists" in polyshare(None, "export root/models --as oci -o third", expect=1)
    (sites.folder / "root/models/onnx/model.onnx").write_bytes(b"other")
    assert "has changed" in polyshare(None, "export root/models --as oci -o fourth", expect=1)

    sites.origin.revoke(sites.model.id)
    with pytest.raises(Conflict, match="is recalled"):
        client.deliver(PRODUCTION, "fourth", oci=True)
    assert not [path for path in sites.folder.iterdir() if path.name.startswith((".polyshare", "fourth"))]


def test_the_archive_for_triton_has_the_labels_the_certificate_and_the_proof(sites):
    served = sites.origin.client().status(sites.model.id).translation
    reply = sites.origin.server.call("fetch_asset", "GET", f"/{served}/triton/late.tar")
    with tarfile.open(fileobj=io.BytesIO(reply.body)) as archive:
        archive.extractall("repository", filter="data")
    files = files_in(sites.folder / "repository")
    assert files.keys() == {"late/labels.txt", "late/1/model.onnx", "late/1/certificate.json", "late/1/polyshare.json"}
    assert files["late/labels.txt"] == b"no\nyes\n"
    assert verify(sites.folder / "repository/late/1", sites.origin.root).summary == "VERIFIED"

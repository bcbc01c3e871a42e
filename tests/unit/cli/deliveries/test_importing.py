"""A delivery in the receiver's registry."""

import json
import shutil
import subprocess

import httpx
import msgspec
import pytest

from harness.clients.page_requests import tab
from harness.samples.onnx_wire import model_with
from harness.worlds.scored_models import add_model, add_rows, evaluate, translation
from harness.worlds.served_model import LABELS, ROWS
from harness.worlds.sites import DOCUMENT, PRODUCTION, files_in, in_browser
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, Files
from polyshare.core.domain.assets import Caller, Role
from polyshare.errors import Conflict, Forbidden, Invalid, Mismatch, NotFound
from polyshare.verify import verify


def post_form(sites, files, caller=ADMIN, **fields):
    headers = {"authorization": f"Bearer {sites.receiver.server.token(caller)}"}
    url = f"{sites.receiver.server.url}/register_model/delivery"
    return httpx.post(url, headers=headers, data=fields, files=files, trust_env=False)


def as_form(folder):
    return [("file", (path, data)) for path, data in files_in(folder).items()]


def request_for(sites, folder, files=None):
    document = json.loads((sites.stick / DOCUMENT).read_text())
    files = Files(files or files_in(sites.stick / folder))
    return {"delivery": document, "folder": folder, "files": files.listed()}, files


def test_the_import_has_the_same_bytes_and_proves_the_origins_claims(sites, polyshare):
    stick = sites.deliver()
    assert "imported acme/late@1, which is acme/late@1 at its origin" in polyshare(sites.receiver, "model import stick")
    sites.receiver.rebuild()
    client = sites.receiver.client()
    assert client.status("acme/late@1").visibility == "private"
    client.set_alias("acme/late@1", "production")
    assert client.load(PRODUCTION).predict(ROWS).outputs["label"].tolist() == LABELS

    for folder, option in ("model", ""), ("onnx", "--onnx"):
        polyshare(sites.receiver, f"fetch {PRODUCTION} {option} -o {folder}")
        fetched = files_in(sites.folder / folder)
        del fetched["polyshare.json"]
        assert fetched == files_in(stick / folder)
        report = verify(sites.folder / folder, sites.receiver.root)
        claims = {claim.name: claim for claim in report.claims}
        assert report.summary == "VERIFIED"
        assert claims["origin"].detail.startswith("the same files as acme/late@1 on the ledger 1337:0x")
        assert {claims[f"origin: {name}"].outcome for name in ("made from", "training", "scores", "alias")} == {
            "proven"
        }
        assert "agreement" not in claims
        browser = in_browser(sites.folder / folder, sites.receiver)
        assert [claim[:2] for claim in browser["claims"]] == [[claim.name, claim.outcome] for claim in report.claims]
        assert ["origin", "proven", claims["origin"].detail] in browser["claims"]

    shown = polyshare(sites.receiver, "show acme/late@1")
    assert "origin: its claims, not those of this registry" in shown
    assert "approved by ada; reason: ticket 7" in shown


def test_the_registry_can_not_swap_the_origins_evidence(sites):
    sites.receive(sites.deliver())
    sites.approve(sites.train())
    other = json.loads((sites.deliver(name="other") / DOCUMENT).read_text())["delivered"]
    folder = sites.receiver.client().fetch("acme/late@1", "copy").folder
    document = json.loads((folder / "polyshare.json").read_text())
    for delivered in (other, document["delivered"] | {"scores": other["scores"]}):
        (folder / "polyshare.json").write_text(json.dumps(document | {"delivered": delivered}))
        assert verify(folder, sites.receiver.root).verdict == "mismatch"
        assert in_browser(folder, sites.receiver)["verdict"] == "mismatch"
    with pytest.raises(Invalid, match="set by the registry"):
        sites.receiver.world.imported(metadata={"polyshare_origin_contract": sites.model.address})


DAMAGES = {
    "changed: model/model.onnx": lambda stick: (stick / "model/model.onnx").write_bytes(b"other"),
    "changed: onnx/certificate.json": lambda stick: (stick / "onnx/certificate.json").write_bytes(b"{}"),
    "missing: onnx/model.onnx": lambda stick: (stick / "onnx/model.onnx").unlink(),
    "added: onnx/.hidden": lambda stick: (stick / "onnx/.hidden").touch(),
    "notes.txt": lambda stick: (stick / "notes.txt").touch(),
    DOCUMENT: lambda stick: (stick / DOCUMENT).unlink(),
}


@pytest.mark.parametrize("named", DAMAGES)
def test_a_changed_missing_or_added_file_is_refused_and_nothing_is_stored(sites, polyshare, named):
    stick, before = sites.deliver(), sites.receiver.stored()
    DAMAGES[named](stick)
    assert named in polyshare(sites.receiver, "model import stick", expect=2 if named == DOCUMENT else 1)
    reply = post_form(sites, as_form(stick))
    assert reply.is_client_error
    assert named in reply.json()["detail"]
    assert sites.receiver.stored() == before
    assert verify(stick, sites.origin.root).verdict != "verified"
    assert named == DOCUMENT or in_browser(stick, sites.origin)["verdict"] == "mismatch"


def test_a_wrapped_delivery_does_not_become_an_ordinary_model(sites, polyshare):
    stick = sites.deliver(name="stick/late")
    sites.deliver(name="image", oci=True)
    for kind in ("zip", "tar", "gztar"):
        shutil.make_archive("late", kind, stick)
    for wrapper in ("stick", "late.zip", "late.tar", "late.tar.gz --unpack", "image"):
        assert "a delivery" in polyshare(sites.receiver, f"model import {wrapper}", expect=1)
    with pytest.raises(Invalid, match="have a delivery in late"):
        sites.receiver.world.imported(files_in(sites.stick))
    assert sites.receiver.stored() == ([], {})


def test_the_registry_checks_the_files_itself(sites):
    sites.deliver()
    world = sites.receiver.world
    with pytest.raises(Mismatch, match=r"changed: model/model\.onnx"):
        world.register(
            "register_model", "/delivery", *request_for(sites, "model", translation() | {"model.onnx": b"x"})
        )
    with pytest.raises(Conflict, match="folder model first"):
        world.register("register_model", "/delivery", *request_for(sites, "onnx"))
    assert sites.receiver.stored() == ([], {})


def test_an_origin_is_a_ledger_with_its_keys_and_an_organisation(sites, polyshare):
    sites.deliver()
    assert "acme 1337:0x" in polyshare(sites.receiver, "trust origin")
    with pytest.raises(Forbidden, match="other doesn't trust the origin"):
        sites.receive(caller=CAROL)
    with pytest.raises(Forbidden):
        sites.receiver.client(ALICE).trust_origin(sites.origin.trust_file, "third")
    polyshare(sites.receiver, "trust origin origin.json third")
    polyshare(sites.receiver, "trust origin origin.json acme --remove")
    sites.receiver.rebuild()
    assert "polyshare trust origin FILE acme" in polyshare(sites.receiver, "model import stick", expect=1)

    other_keys = sites.origin.profile.ledger | {"log": sites.receiver.profile.ledger["log"]}
    sites.origin.trust_file.write_text(json.dumps(other_keys))
    polyshare(sites.receiver, "trust origin origin.json acme")
    with pytest.raises(Mismatch, match="not verified"):
        sites.receive()
    assert sites.receiver.stored() == ([], {})


@pytest.mark.parametrize("door", ["client", "form", "uploads"])
def test_the_operators_are_checked_again(sites, door):
    files = translation() | {"model.onnx": model_with(domain="com.evil", operator="Shell")}
    add_model(sites.origin.world, files=files, name="evil")  # the fakes have no gate
    stick, world = sites.deliver("acme/evil"), sites.receiver.world
    if door == "form":
        assert "com.evil" in post_form(sites, as_form(stick)).json()["detail"]
    elif door == "client":
        with pytest.raises(Invalid, match=r"com\.evil"):
            sites.receive()
    else:
        model = world.register("register_model", "/delivery", *request_for(sites, "model"))
        with pytest.raises(Invalid, match=r"com\.evil"):
            world.register("register_model", "/delivery", *request_for(sites, "onnx"))
        with pytest.raises(Conflict):
            sites.receiver.client(ALICE).load(model.id)
    assert door == "uploads" or sites.receiver.stored() == ([], {})


def test_an_interrupted_or_repeated_import_makes_one_version(sites):
    sites.deliver()
    world = sites.receiver.world
    body, files = request_for(sites, "model")
    overtaken = world.post("register_model", "/delivery", body, ADMIN)
    model = world.register("register_model", "/delivery", body, files, ADMIN)
    world.upload("register_model", overtaken, files, ADMIN)
    with pytest.raises(Conflict, match="in the meantime"):
        world.post("register_model", f"/{overtaken.id}/confirm", {}, ADMIN)

    first = sites.receive()
    assert (first.model.id, first.missing) == (model.id, [])
    before = sites.receiver.stored()[1]
    assert sites.receive(name="late").translation == first.translation
    for other in ({"name": "again"}, {"metadata": {"site": "Graz"}}):
        with pytest.raises(Conflict, match="was imported as acme/late@1"):
            sites.receive(**other)
    assert sites.receiver.client().import_model(sites.deliver(name="later")).id == model.id
    assert post_form(sites, as_form(sites.stick)).json()["translation"] == first.translation
    with pytest.raises(Conflict, match="ada has imported this model"):
        sites.receive(caller=BOB)
    assert sites.receiver.stored()[1] == before
    assert [one.version for one in sites.receiver.client().list().assets if one.version] == [1]


def test_a_model_of_many_files_travels_as_a_folder_and_as_an_archive(sites):
    files = translation() | {f"vocabulary/{number}.bin": b"%d" % number for number in range(300)}
    for path, data in files.items():
        (sites.folder / "many" / path).parent.mkdir(parents=True, exist_ok=True)
        (sites.folder / "many" / path).write_bytes(data)
    origin = sites.origin.client()
    origin.translate(origin.import_model("many", name="many", metadata={"framework": "onnx"}).id)
    stick = sites.deliver("acme/many")
    assert (stick / "model/polyshare.files.gz").exists()
    assert verify(stick, sites.origin.root).summary == in_browser(stick, sites.origin)["summary"] == "VERIFIED"
    sites.receive()

    stranger = Caller("sam", {"other": Role.ADMIN})
    sites.receiver.client(stranger).trust_origin(sites.origin.trust_file, "acme")
    archive = sites.origin.server.call("fetch_asset", "POST", "/acme%2Fmany/delivery.tar", {}, caller=ADMIN).body
    assert post_form(sites, {"archive": ("many.tar", archive)}, stranger, name="theirs").json()["missing"] == []
    for caller, name in (ADMIN, "acme/many"), (stranger, "other/theirs"):
        fetched = files_in(sites.receiver.client(caller).fetch(name, name).folder)
        assert {path: fetched[path] for path in files} == files
        assert verify(sites.folder / name, sites.receiver.root).summary == "VERIFIED"


def test_the_origins_scores_meet_no_requirement_of_the_receiver(sites):
    model = sites.receive(sites.deliver(), caller=ALICE).model
    world, client = sites.receiver.world, sites.receiver.client(ALICE)
    rows = add_rows(world)
    world.govern("require", model.id, {"alias": "production", "dataset": rows.id, "where": ["accuracy>=0.9"]}, ADMIN)
    with pytest.raises(Conflict, match="has a requirement"):
        client.set_alias(model.id, "production")
    assert evaluate(world, model, rows).scores["accuracy"].value == pytest.approx(0.92)
    client.set_alias(model.id, "production")


def test_a_requirement_limits_the_age_of_the_origins_proof(sites, polyshare):
    first = sites.receive(sites.deliver())
    assert "at most 30min old" in polyshare(sites.receiver, f"alias require {PRODUCTION} --max-origin-age 30min")
    for site in (sites.origin, sites.receiver):
        site.world.clock.time += 2000
    assert "import a newer delivery" in polyshare(sites.receiver, "alias set acme/late@1 production", expect=1)

    sites.origin.client().remove_alias(PRODUCTION)
    later = sites.deliver("acme/late@1", "later")
    assert sites.receive(later / DOCUMENT).proven_at >= first.proven_at + 2000
    assert sites.receive().proven_at >= first.proven_at + 2000
    sites.receiver.rebuild()
    polyshare(sites.receiver, "alias set acme/late@1 production")
    assert "accuracy 0.9200" in polyshare(sites.receiver, "show acme/late@1")  # only the first one had the scores

    add_model(sites.receiver.world, ADMIN, translation(positive="no"))
    assert "not imported from a delivery" in polyshare(sites.receiver, "alias set acme/late@2 production", expect=1)
    polyshare(sites.receiver, f"alias unrequire {PRODUCTION} --max-origin-age")
    polyshare(sites.receiver, "alias set acme/late@2 production")


def test_the_receiver_serves_the_translation_that_was_delivered_last(sites):
    first = sites.receive(sites.deliver())
    smaller = sites.origin.client().translate(sites.model.id, dtype="int8")
    second = sites.receive(sites.deliver(smaller.id, "smaller", reveal=["extremes"]))
    client = sites.receiver.client()
    assert second.model.id == first.model.id
    assert client.status(first.model.id).translation == second.translation != first.translation
    with pytest.raises(Conflict, match="--reveal extremes"):
        client.share(first.model.id, "other")


def test_an_import_can_be_signed_and_delivered_further(sites):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "key"], check=True)
    sites.receive(sites.deliver(), sign="key", metadata={"site": "Graz"})
    further = sites.receiver.client().deliver("acme/late", "further").folder
    claims = {claim.name: claim.outcome for claim in verify(further, sites.receiver.root).claims}
    assert (claims["signed"], claims["origin: scores"]) == ("proven", "proven")
    browser = in_browser(further, sites.receiver)
    assert (browser["summary"], {name: outcome for name, outcome, _ in browser["claims"]}) == ("VERIFIED", claims)


def test_a_reader_of_only_the_translation_gets_nothing_of_the_model(sites):
    imported = sites.receive(sites.deliver())
    sites.receiver.client().share(imported.translation, "other")
    partner = sites.receiver.client(CAROL)
    with pytest.raises(NotFound):
        partner.document(imported.model.id)
    assert b"ticket 7" not in msgspec.json.encode(partner.document(imported.translation))
    assert partner.verify(partner.fetch(imported.translation, "copy").folder).verdict == "verified"


def test_the_receivers_page_shows_the_claims_of_the_origin_and_the_limit_of_their_age(sites, polyshare):
    model = sites.receive(sites.deliver()).model
    polyshare(sites.receiver, f"alias require {PRODUCTION} --max-origin-age 30d")
    card, aliases = (tab(sites.receiver.server, model.id, name, ADMIN) for name in ("card", "aliases"))
    assert "accuracy 0.9200" in card.partition("<h2>Origin</h2>")[2]
    assert "a proof of the origin that is at most 30d old" in aliases

"""A model with known values of rows gets more readers than its data only when its owner confirms them."""

import pytest

from harness.clients.page_requests import send, tab
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, ALICE, BOB, World, rebuilt
from polyshare.errors import Conflict

FINDINGS = {"row_values": "rows: the training rows in model.onnx\nextremes: the lowest salary in scaler.pkl"}
BOTH = ["rows", "extremes"]
ONLY_ALICE = {"alice"}
ACME = {"alice", "bob", "rita", "ada"}
EVERYBODY = {*ACME, "carol", "dave", ""}


def start(world, of_data="private", **more):
    data = world.dataset(name="data", visibility=of_data).id
    return world.model(data, name="m", translate=False, **more).id, ManualJob(world)


def finish(job, findings=FINDINGS):
    job.complete({"model.onnx": b"weights"}, metadata={"framework": "onnx", **findings})


def train(world, of_data="private", findings=FINDINGS, **more):
    model, job = start(world, of_data, **more)
    finish(job, findings)
    return model


def withheld(world, model):
    return world.get("query_status", f"/{model}").withheld


@pytest.mark.parametrize("of_translation", [False, True])
@pytest.mark.parametrize(
    ("action", "body", "readers"),
    [
        ("share", {"organisation": "other"}, {"alice", "carol"}),
        ("share", {"organisation": "acme"}, ACME),
        ("visibility", {"visibility": "organisation"}, ACME),
        ("visibility", {"visibility": "public"}, EVERYBODY),
    ],
)
def test_each_kind_needs_its_confirmation(world, action, body, readers, of_translation):
    asset = train(world)
    if of_translation:
        asset = world.post("translate", "/", {"model": asset}).id
    for reveal in ([], ["rows"], ["extremes", "categories"]):
        with pytest.raises(
            Conflict, match=r"training rows in model\.onnx; the lowest salary.*--reveal rows"
        ) as refusal:
            world.govern(action, asset, body | {"reveal": reveal})
        assert refusal.value.fields == {"reveal": BOTH}
    assert world.readers(asset) == ONLY_ALICE
    world.govern(action, asset, body | {"reveal": BOTH})
    world.govern(action, asset, body)  # the same readers again
    assert world.readers(asset) == readers
    assert "reveal" in [entry.action for entry in world.get("govern", f"/audit?asset={asset}").entries]


def test_a_confirmation_for_a_partner_does_not_publish(world):
    model = train(world)
    world.govern("share", model, {"organisation": "other", "reveal": BOTH})
    with pytest.raises(Conflict, match="to everybody"):
        world.govern("visibility", model, {"visibility": "public"})


def test_readers_of_the_data_and_models_without_findings_need_none(world):
    model = train(world, "organisation", visibility="private")
    world.govern("share", "acme/data", {"organisation": "other"})
    world.govern("visibility", model, {"visibility": "organisation"})
    world.govern("share", model, {"organisation": "other"})
    assert world.readers(model) == {*ACME, "carol"}
    plain = train(world, findings={}, visibility="public")
    assert (world.readers(plain), withheld(world, plain)) == (EVERYBODY, None)


def test_an_admin_who_cannot_read_the_model_learns_no_name_of_a_file(world):
    with pytest.raises(Conflict, match=r"^acme/m@1 contains rows and extremes of its data\. "):
        world.govern("share", train(world), {"organisation": "other"}, ADMIN)


@pytest.mark.parametrize(("of_data", "readers"), [("private", ONLY_ALICE), ("organisation", ACME)])
def test_a_model_that_was_registered_wider_keeps_the_readers_of_its_data(database, of_data, readers):
    world = World(settings={"database": database})
    model, job = start(world, of_data, visibility="public", reveal=["rows"])
    world.govern("share", model, {"organisation": "other"})
    finish(job)
    assert world.readers(model) == readers
    assert withheld(world, model).endswith("run polyshare visibility acme/m@1 public --reveal rows --reveal extremes")
    world.govern("visibility", model, {"visibility": "public", "reveal": BOTH})
    assert (world.readers(model), withheld(world, model)) == (EVERYBODY, None)


def test_a_rebuild_keeps_withheld_readers_and_confirmations(world):
    held = train(world, visibility="public")
    model, _ = start(world, visibility="public", reveal=BOTH)
    world.runner.queue.clear()
    rebuilt(world).deliver()
    finish(ManualJob(world))
    assert (world.readers(held), world.readers(model)) == (ONLY_ALICE, EVERYBODY)
    assert "the training rows in model.onnx" in withheld(world, held)


@pytest.mark.parametrize(("caller", "readers"), [(ALICE, EVERYBODY), (BOB, ACME)])
def test_like_keeps_only_the_owners_own_confirmation(world, caller, readers):
    first = train(world, "organisation")
    world.govern("visibility", first, {"visibility": "public", "reveal": BOTH})
    second = world.post("register_model", "/", {"like": first, "translate": False}, caller).id
    finish(ManualJob(world))
    assert world.readers(second) == readers


def test_narrower_data_take_unconfirmed_values_from_chosen_readers(world):
    model = train(world, "public", visibility="public")
    assert world.govern("visibility", "acme/data", {"visibility": "organisation"}).narrowed == ["acme/m@1"]
    assert world.readers(model) == ACME


def test_the_page_names_the_values_and_asks(tmp_path):
    http = HttpWorld(tmp_path)
    model = train(http.world, visibility="public")
    assert "acme/m@1 has no more readers than its data" in tab(http, model, "card")
    assert 'name="reveal" value="rows,extremes"' in tab(http, model, "settings")
    for action, form in {"visibility": {"visibility": "public"}, "share": {"organisation": "other"}}.items():
        refused = send(http, f"/assets/{model}/{action}", **form)
        assert refused.status == 409
        assert b"the training rows in model.onnx" in refused.body
    send(http, f"/assets/{model}/visibility", visibility="public", reveal="rows,extremes")
    assert http.world.readers(model) == EVERYBODY


def with_copy(world, of_data="private", **more):
    data = world.dataset({"rows.csv": b"ann,4"}, name="data", visibility=of_data).id
    return world.model(data, source={"train.py": b"pass", "mine.csv": b"ann,4"}, name="m", **more).id


def test_a_source_with_a_copy_of_the_data_is_withheld_before_the_training(database):
    world = World(settings={"database": database})
    model = with_copy(world, visibility="public")
    assert world.readers(model) == ONLY_ALICE
    assert "a copy of an input's file in the source's mine.csv" in withheld(world, model)
    assert world.readers(with_copy(world, visibility="public", reveal=["rows"])) == EVERYBODY


def test_a_source_with_a_copy_needs_a_confirmation_even_after_the_erasure_of_the_data(world):
    model = with_copy(world)
    world.settle()
    world.govern("erase", "acme/data", {"confirm": world.get("query_status", "/acme/data").id})
    with pytest.raises(Conflict, match=r"the source's mine\.csv"):
        rebuilt(world).govern("visibility", model, {"visibility": "public"})


def test_a_source_with_a_copy_loses_its_chosen_readers_with_the_data(world):
    model = with_copy(world, "public", visibility="public")
    assert world.readers(model) == EVERYBODY
    world.govern("visibility", "acme/data", {"visibility": "organisation"})
    assert world.readers(model) == ACME

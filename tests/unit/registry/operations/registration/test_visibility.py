"""By default, a model has no more readers than its inputs."""

import pytest

from harness.clients.page_requests import send
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, IMAGE, World, rebuilt
from polyshare.errors import Conflict

ONLY_ALICE = {"alice"}
ACME = {"alice", "bob", "rita", "ada"}
EVERYBODY = {*ACME, "carol", "dave", ""}
TRANSLATABLE = {"framework": "sklearn"}


def data(world, visibility, name="data"):
    return world.dataset({"rows.csv": str(world.clock.time).encode()}, name=name, visibility=visibility).id


def again(world, earlier, caller=ALICE, **more):
    return world.post("register_model", "/", {"like": earlier, **more}, caller)


@pytest.mark.parametrize(("of_data", "readers"), [("private", ONLY_ALICE), ("organisation", ACME), ("public", ACME)])
def test_trainings_imports_and_translations_have_the_readers_of_their_data(database, of_data, readers):
    world = World(settings={"database": database})
    rows, shared = data(world, of_data), data(world, "public", "shared")
    made = [
        world.model(rows, name="m", parameters=TRANSLATABLE),
        world.model(shared, inputs={"test": rows}),
        world.imported(trained_on=[shared, rows]),
    ]
    world.settle()
    translation = world.post("translate", "/", {"model": "acme/m"}).id
    tuned = world.model(shared, inputs={"base": "acme/m"})
    for asset in (*(one.id for one in made), translation, tuned.id):
        assert world.readers(asset) == readers
    note = "acme/m@1 is private, because its data are; to share it, run polyshare visibility acme/m@1 organisation"
    assert made[0].visibility_note == (note if of_data == "private" else None)


def test_packages_do_not_count_and_a_choice_holds(world):
    wheels = world.dataset({"a-1-py3-none-any.whl": b"1"}, visibility="private").id
    assert world.readers(world.model(data(world, "public"), inputs={"python-packages": wheels}).id) == ACME
    chosen = world.model(data(world, "private", "secret"), visibility="public")
    assert world.readers(chosen.id) == EVERYBODY
    assert chosen.visibility_note is None


def test_a_grant_counts_as_readers_of_the_data(world):
    rows = data(world, "private")
    world.govern("share", rows, {"organisation": "other"})
    model = world.model(rows, CAROL).id
    assert world.get("query_status", f"/{model}", CAROL).visibility == "organisation"


def test_a_resumed_training_counts_the_earlier_data(world):
    first = world.model(data(world, "private"), visibility="organisation", translate=False).id
    ManualJob(world).complete({"model.bin": b"1"}, {"saved/checkpoints/last.pt": b"2"})
    assert world.readers(world.model(data(world, "public", "other"), resume=first).id) == ONLY_ALICE
    assert world.readers(world.post("register_model", "/", {"resume": first}).id) == ACME


@pytest.mark.parametrize(("chosen", "readers"), [("public", EVERYBODY), ("organisation", ACME)])
def test_like_keeps_a_choice_while_the_inputs_have_the_same_names(world, chosen, readers):
    first = world.model(data(world, "private"), name="m", visibility=chosen).id
    second = again(rebuilt(world), first, dataset=data(world, "private"))
    assert world.readers(second.id) == readers
    assert "as was chosen for the model that it repeats" in second.visibility_note
    assert world.readers(again(world, second.id).id) == readers
    assert world.readers(again(world, first, dataset=data(world, "private", "other")).id) == ONLY_ALICE


@pytest.mark.parametrize(
    ("chosen", "before", "after", "readers"),
    [
        ("public", "public", "private", ONLY_ALICE),
        ("public", "public", "organisation", ACME),
        ("public", "organisation", "private", ONLY_ALICE),
        ("organisation", "organisation", "private", ONLY_ALICE),
        ("organisation", "public", "private", ONLY_ALICE),
        ("public", "public", "public", EVERYBODY),
        ("public", "organisation", "organisation", EVERYBODY),
        ("public", "private", "organisation", EVERYBODY),
        ("organisation", "public", "organisation", ACME),
    ],
)
@pytest.mark.parametrize("is_erased", [False, True], ids=["kept", "erased"])
def test_like_keeps_no_choice_for_readers_who_lose_the_data(world, chosen, before, after, readers, is_erased):
    earlier = data(world, before)
    first = world.model(earlier, name="m", visibility=chosen).id
    later = data(world, after)
    if is_erased:
        world.govern("erase", earlier, {"confirm": earlier})
    assert world.readers(again(world, first, dataset=later).id) == readers


def test_a_choice_for_one_private_input_does_not_cover_another(world):
    inputs = {"words": data(world, "private", "words")}
    first = world.model(data(world, "public"), inputs=inputs, visibility="public").id
    assert world.readers(again(world, first, inputs={"words": data(world, "private", "words")}).id) == EVERYBODY
    assert world.readers(again(world, first, dataset=data(world, "private")).id) == ONLY_ALICE


def test_resuming_on_a_private_version_of_public_data_is_private(world):
    first = world.model(data(world, "public"), visibility="public", translate=False).id
    ManualJob(world).complete({"model.bin": b"1"}, {"saved/checkpoints/last.pt": b"2"})
    resumed = world.post("register_model", "/", {"resume": first, "dataset": data(world, "private")})
    assert world.readers(resumed.id) == ONLY_ALICE


def test_like_keeps_no_default_and_no_choice_of_another_organisation(world):
    by_default = world.model(data(world, "organisation"), name="m").id
    assert world.readers(again(rebuilt(world), by_default, dataset=data(world, "private")).id) == ONLY_ALICE
    public = world.model(data(world, "public", "open"), name="open-model", visibility="public").id
    assert world.readers(again(world, public, CAROL).id) == {"carol"}


def test_like_of_a_private_model_is_private(world):
    first = world.model(data(world, "public"), name="m", visibility="private").id
    assert world.readers(again(world, first, name="copy").id) == ONLY_ALICE


def test_models_with_the_default_follow_their_data_when_those_narrow(database):
    world = World(settings={"database": database})
    rows = data(world, "organisation")
    model = world.model(rows, name="m", parameters=TRANSLATABLE).id
    chosen = world.model(rows, visibility="organisation").id
    of_bob = world.model(rows, BOB).id
    world.settle()
    tuned = world.model(data(world, "public", "other"), inputs={"base": model}, name="tuned").id
    answer = world.govern("visibility", rows, {"visibility": "private"})
    assert (answer.narrowed, answer.narrowed_unlisted) == (["acme/m@1", "acme/tuned@1"], 1)
    translation = world.post("translate", "/", {"model": model}).id
    expected = {model: ONLY_ALICE, translation: ONLY_ALICE, tuned: ONLY_ALICE, of_bob: {"bob"}, chosen: ACME}
    assert {asset: world.readers(asset) for asset in expected} == expected
    world.govern("visibility", rows, {"visibility": "public"})
    assert world.readers(model) == ONLY_ALICE


def test_a_narrowed_model_stays_so_after_a_rebuild(world):
    rows = data(world, "organisation")
    model = world.model(rows).id
    world.govern("visibility", rows, {"visibility": "private"})
    assert rebuilt(world).readers(model) == ONLY_ALICE


def test_the_page_and_the_original_api_have_the_same_default(tmp_path):
    http = HttpWorld(tmp_path)
    world, rows = http.world, data(http.world, "private")
    send(http, "/train", dataset=rows, image=IMAGE, name="m")
    assert world.readers("acme/m@1") == ONLY_ALICE
    world.govern("visibility", "acme/m@1", {"visibility": "organisation"})
    send(http, "/train", like="acme/m@1", name="m")
    assert world.readers("acme/m@2") == ACME
    parameters = {"developer_id": "1", "organization_id": "acme", "train_image": IMAGE}
    answer = http.call("mlaas", "POST", "/model", {"model_params": parameters, "data_params": {"dataset_id": rows}})
    model = answer.json["model_id"]
    http.call("mlaas", "POST", f"/train/{model}", {"params": {}})
    assert world.readers(model) == ONLY_ALICE


@pytest.mark.parametrize(
    ("before", "after", "lost"),
    [
        ("public", "organisation", "everybody"),
        ("organisation", "private", "members of acme"),
        ("shared", "organisation", "a partner"),
        ("of bob", "private", "the owner of its present version"),
    ],
)
def test_an_alias_does_not_lose_its_readers_unasked(world, before, after, lost):
    visibility = {"shared": "organisation", "of bob": "private"}.get(before, before)
    world.imported({"a": b"0"}, name="m")
    first = world.imported({"a": b"1"}, BOB, name="m", visibility=visibility).id
    if before == "shared":
        world.govern("share", first, {"organisation": "other"}, BOB)
    world.govern("alias", first, {"alias": "production"}, BOB)
    second = world.imported({"a": b"2"}, name="m", visibility=after).id
    with pytest.raises(Conflict, match=f"^{lost} can read acme/m@production now.*--fewer-readers"):
        world.govern("alias", second, {"alias": "production"})
    assert world.get("fetch_asset", "/acme/m@production", BOB).id == first
    world.govern("alias", second, {"alias": "production", "fewer_readers": True})
    wider = world.imported({"a": b"3"}, name="m", visibility="organisation").id
    world.govern("alias", wider, {"alias": "production"}, ADMIN)
    assert world.get("fetch_asset", "/acme/m@production").id == wider

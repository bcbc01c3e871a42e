"""The readers of a version that takes an alias: the alias's partners, and all readers if a rule promotes it."""

import pytest

from harness.clients.page_requests import send, tab
from harness.servers.receiver import receiving
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.retrained import NAME, PARAMETERS, in_production, night, prepare, promote, retrain, rule_of, upload
from harness.worlds.scored_models import add_bad_model, add_model, add_rows, translation
from harness.worlds.world import ADMIN, ALICE, CAROL, World, rebuilt
from polyshare.errors import Conflict, NotFound
from polyshare.registry.operations.recovery import withdrawals

ACME = {"alice", "bob", "rita", "ada"}
EVERYBODY = {*ACME, "carol", "dave", ""}
PRODUCTION = f"{NAME}@production"
OTHER = {"organisation": "other"}


def partners_versions(world, count):
    return [version for version in range(1, count + 1) if "carol" in world.readers(f"{NAME}@{version}")]


def shared_alias(world, count=3, caller=ADMIN, **terms):
    for _ in range(count):
        add_model(world)
    promote(world, 1)
    return world.govern("share", PRODUCTION, OTHER | terms, caller)


def test_a_partner_follows_an_alias_until_it_is_unshared(world):
    assert shared_alias(world).grants[0].aliases == ["production"]
    promote(world, 2, ALICE)
    assert (in_production(rebuilt(world), CAROL), partners_versions(world, 3)) == (2, [1, 2])
    assert world.get("query_status", f"/{PRODUCTION}", CAROL).translation
    world.govern("unshare", f"{NAME}@1", OTHER)
    promote(world, 3)
    promote(world, 1)
    assert partners_versions(world, 3) == [1, 2, 3]
    world.govern("unshare", PRODUCTION, OTHER, ADMIN)
    promote(world, 2)
    assert partners_versions(rebuilt(world), 3) == []


def test_the_grant_of_an_alias_expires_for_all_versions(world):
    shared_alias(world)
    promote(world, 2)
    world.govern("share", PRODUCTION, OTHER | {"expires": world.clock.now() + 100}, ADMIN)
    world.clock.time += 100
    promote(world, 3)
    assert partners_versions(world, 3) == []


def test_a_partners_webhook_learns_of_the_move():
    world = World(settings={"webhook_destinations": "127.0.0.1"})
    shared_alias(world, count=2)
    with receiving() as receiver:
        world.post("webhooks", "/", {"url": receiver.url, "on": ["alias"]}, CAROL)
        promote(world, 2)
        world.settle()
    assert receiver.take() == [("alias.changed", "acme/late@2")]


def test_two_aliases_of_one_version_are_shared_separately(world):
    shared_alias(world)
    world.govern("alias", f"{NAME}@1", {"alias": "staging"})
    world.govern("share", f"{NAME}@staging", OTHER, ADMIN)
    world.govern("unshare", f"{NAME}@staging", OTHER, ADMIN)
    world.govern("alias", f"{NAME}@2", {"alias": "staging", "fewer_readers": True})
    promote(world, 3)
    assert partners_versions(world, 3) == [1, 3]


def test_a_publisher_shares_only_the_version_that_has_the_alias(world):
    assert "only acme/late@1 is shared" in shared_alias(world, caller=ALICE).warnings[0]
    with pytest.raises(Conflict, match="a partner can read"):
        promote(world, 2)


def test_a_refused_move_gives_the_partner_nothing_even_after_a_rebuild(world):
    shared_alias(world, count=1)
    add_bad_model(world)
    world.govern("require", NAME, {"alias": "production", "dataset": add_rows(world).id, "where": ["f1>0.9"]}, ADMIN)
    with pytest.raises(Conflict, match="has a requirement"):
        promote(world, 2)
    assert partners_versions(rebuilt(world), 2) == [1]


def test_a_restore_gives_back_no_alias_that_was_unshared():
    later, restored = World(), World()
    for world in (later, restored):
        shared_alias(world)
    promote(later, 2)
    later.govern("unshare", f"{NAME}@2", OTHER)
    with restored.catalogue.reading() as before, later.catalogue.reading() as after:
        found = list(withdrawals.withdrawals_of_assets(before, after))
    for withdrawal in found:
        withdrawal.repeat(restored.ports)
    promote(restored, 3)
    assert partners_versions(restored, 3) == []


def test_an_admin_shares_an_alias_on_the_page(tmp_path):
    http = HttpWorld(tmp_path)
    model = add_model(http.world)
    promote(http.world, 1)
    form = {"organisation": "other", "alias": "production"}
    assert [send(http, f"/assets/{model.id}/share", one, **form).status for one in (ALICE, ADMIN)] == [403, 303]
    assert "Shared with other, which follows @production" in tab(http, model.id, "settings")


@pytest.mark.parametrize(
    ("action", "body", "readers"),
    [("visibility", {"visibility": "public"}, EVERYBODY), ("share", OTHER, {*ACME, "carol"})],
)
def test_only_a_promoted_model_gets_the_readers_of_the_holder(world, action, body, readers):
    world.govern(action, prepare(world).id, body)
    for is_good in (True, False, True):
        night(world, is_good=is_good)
    assert [world.readers(f"{NAME}@{version}") for version in (2, 3, 4)] == [readers, ACME, readers]
    assert world.readers(world.get("query_status", f"/{PRODUCTION}").translation) == readers


def test_a_model_of_a_private_holder_is_never_readable_by_others(world):
    prepare(world, caller=ADMIN, visibility="private")
    world.model("acme/parcels", ADMIN, name="late", visibility="organisation")
    assert [night(world, is_good=is_good).outcome for is_good in (False, True)] == ["not good enough", "promoted"]
    assert world.readers(f"{NAME}@3") == world.readers(f"{NAME}@4") == {"ada"}


def test_default_readers_get_no_model_of_private_data(world):
    prepare(world)
    refused = night(world, caller=ADMIN, visibility="private")
    assert (refused.outcome, "members of acme, because they can't read its data" in refused.reason) == ("failed", True)
    assert (in_production(world), rebuilt(world).readers(f"{NAME}@2")) == (1, {"ada"})
    assert rule_of(world, ALICE).rounds == []


def test_chosen_readers_get_no_model_of_other_data(world):
    prepare(world, visibility="public")
    upload(world, name="secrets")
    retrain(world, dataset="acme/secrets")
    assert "to everybody, because they can't read its data" in night(world, name="secrets").reason
    assert world.readers(f"{NAME}@2") == ACME


def assert_withheld(world, last_round, readers):
    assert f"to {readers}, because they can't read its data" in last_round.reason
    assert in_production(world) == 1


@pytest.mark.parametrize(
    ("chosen", "before", "readers"),
    [
        ("public", "public", "everybody"),
        ("public", "organisation", "everybody"),
        ("organisation", "organisation", "members of acme"),
    ],
)
def test_chosen_readers_get_no_model_of_a_private_version_of_their_data(world, chosen, before, readers):
    prepare(world, visibility=chosen)
    world.govern("visibility", "acme%2Fparcels@1", {"visibility": before})
    assert_withheld(world, night(world, caller=ADMIN, visibility="private"), readers)
    assert world.readers(f"{NAME}@2") == {"ada"}


@pytest.mark.parametrize("shared", [f"{NAME}@1", PRODUCTION], ids=["version", "alias"])
@pytest.mark.parametrize("access", ["public", "grant", "expired grant"])
def test_a_partner_who_could_read_the_data_gets_no_model_of_a_hidden_version(world, shared, access):
    prepare(world)
    world.govern("share", shared, OTHER, ADMIN)
    if access == "public":
        world.govern("visibility", "acme%2Fparcels@1", {"visibility": "public"})
    else:
        world.govern("share", "acme%2Fparcels@1", OTHER | {"expires": world.clock.now() + 1000})
    if access == "expired grant":
        world.clock.time += 1000
    assert_withheld(world, night(world), "a partner")
    assert partners_versions(world, 2) == [1]
    assert night(world, visibility="public").outcome == "promoted"
    assert partners_versions(world, 3) == [1, 3]


@pytest.mark.parametrize(("of_earlier_data", "versions"), [("organisation", [1, 2]), ("public", [1])])
def test_the_partner_of_an_alias_gets_other_data_only_if_it_never_read_the_data(world, of_earlier_data, versions):
    prepare(world)
    world.govern("visibility", "acme%2Fparcels@1", {"visibility": of_earlier_data})
    world.govern("share", PRODUCTION, OTHER, ADMIN)
    upload(world, name="secrets")
    retrain(world, dataset="acme/secrets")
    night(world, name="secrets")
    assert partners_versions(world, 2) == versions


def night_with(world, row_values):
    upload(world)
    world.sweep()
    world.deliver()
    ManualJob(world).complete(translation(), metadata={"framework": PARAMETERS["framework"], "row_values": row_values})
    world.settle()
    return rule_of(world).rounds[0]


def test_a_partner_gets_only_the_confirmed_kinds_of_row_values(world):
    extremes, rows = "extremes: the lowest price in model.onnx", "rows: the training rows in model.onnx"
    prepare(world)
    world.govern("share", PRODUCTION, OTHER, ADMIN)
    refused = night_with(world, extremes)
    assert (refused.outcome, "to a partner, because it contains extremes" in refused.reason) == ("failed", True)
    with pytest.raises(Conflict, match="a partner can read"):
        promote(world, 2)
    world.govern("share", f"{NAME}@2", OTHER | {"reveal": ["extremes"]}, ADMIN)
    promote(world, 2)
    nights = [night_with(world, found).outcome for found in ("", extremes, f"{rows}\n{extremes}")]
    assert nights == ["promoted", "promoted", "failed"]
    assert partners_versions(rebuilt(world), 5) == [1, 2, 3, 4]
    with pytest.raises(NotFound):
        world.get("query_status", f"/{NAME}@5", CAROL)

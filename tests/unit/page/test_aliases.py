"""The form that moves an alias follows the rules of `alias set`."""

import pytest

from harness.clients.page_requests import send, tab
from harness.samples.parcels import parcels
from harness.worlds.http_world import HttpWorld
from harness.worlds.retrained import PARAMETERS, in_production, night, prepare, upload
from harness.worlds.scored_models import ROWS
from harness.worlds.world import ADMIN, ALICE, BOB, READER

FORM = "/assets/acme/late@2/alias"


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def test_only_an_admin_approves_a_round_and_only_from_this_site(http):
    first = prepare(http.world, terms={"no_worse": ["f1"], "approval": True})
    assert night(http.world).outcome == "needs approval"
    pages = [tab(http, first.id, "aliases", caller) for caller in (ADMIN, ALICE, READER)]
    assert ["Approve it" in page for page in pages] == [True, False, False]
    assert ["Set an alias" in page for page in pages] == [True, True, False]
    assert send(http, FORM, BOB, alias="production").status == 403
    assert send(http, FORM, ADMIN, {"sec-fetch-site": "cross-site"}, alias="production").status == 403
    assert send(http, FORM, ADMIN, alias="no alias").status == 400
    assert in_production(http.world) == 1
    assert send(http, FORM, ADMIN, alias=" @production ", reason="").status == 303
    assert in_production(http.world) == 2


def test_the_form_starts_the_comparison_that_a_move_needs(http):
    world = http.world
    prepare(world, scored=ROWS + parcels(60, 4))
    world.model(upload(world, rows=ROWS, name="other").id, name="late", parameters=PARAMETERS)
    world.settle()
    for version in (1, 2):
        world.post("evaluate", "/", {"model": f"acme/late@{version}", "dataset": "acme/march"})
    world.settle()
    assert "That evaluation has started" in send(http, FORM, alias="production").body.decode()
    world.settle()
    assert send(http, FORM, alias="production").status == 303

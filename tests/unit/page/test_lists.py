"""Searches for versions, the pages of a list, and what a page derives from an asset."""

import re

import pytest

from harness.clients.page_requests import get, send, tab
from harness.worlds.http_world import HttpWorld


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def listed(http, **query):
    return get(http, "/", query=query).body.decode()


def test_a_search_finds_the_version_that_it_names(http):
    first, second, third = (http.world.imported({"m": bytes([n])}, name="net") for n in range(3))
    http.world.settle()
    http.world.govern("alias", second.id, {"alias": "production"})
    for words, wanted in (("net@1", [first]), ("acme/net@production", [second]), ("net", [third, second])):
        assert re.findall(r'name="refs" value="([^"]+)"', listed(http, q=words)) == [one.id for one in wanted]


def test_a_list_has_its_total_and_leads_back(http):
    for number in range(52):
        http.world.dataset(name=f"d{number}", metadata={"year": 2024})
    first = listed(http, q="year=2024")
    assert "1–50 of 52" in first
    assert "<td>2024</td>" in first
    second = listed(http, cursor=re.search(r"cursor=([^&]+)", first)[1].replace("%3D", "="), start="50")
    assert "51–52 of 52" in second
    assert "Previous page" in second


def test_a_new_search_drops_an_order_that_hides_assets(http):
    assert 'name="sort"' not in listed(http, sort="accuracy")
    assert "without a value for accuracy are left out" in listed(http, sort="accuracy", q="digits")
    assert 'name="sort"' in listed(http, sort="name")


def test_relative_links_of_a_card_lead_to_its_files(http):
    card = b"[rows](./data/a%20b.csv#top) [all](data/) [web](https://example.org/a)"
    asset = http.world.dataset({"README.md": card, "data/a b.csv": b"x\n1\n"}).id
    links = re.findall(r'<a href="([^"]+)">(?:rows|all|web)<', tab(http, asset, "card"))
    here = f"/assets/{asset}"
    assert links == [f"{here}/files/data/a%20b.csv", f"{here}?tab=files&amp;q=data", "https://example.org/a"]


def test_a_form_that_is_sent_twice_trains_once_and_its_state_follows(http):
    dataset = http.world.dataset(name="digits").id
    key = re.search(r'name="key" value="([^"]+)"', get(http, "/train").body.decode())[1]
    form = {"dataset": dataset, "image": "uv:sklearn", "name": "forest", "key": key}
    (address,) = {send(http, "/train", **form).headers["location"] for _ in range(2)}
    assert "data-pending" in get(http, address, query={"tab": "card"}).body.decode()
    http.world.settle(sweeps=4)
    assert "data-pending" not in get(http, address).body.decode()

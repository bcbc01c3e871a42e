"""The metrics that Prometheus scrapes from sweep."""

import math
import threading
from dataclasses import replace

import pytest
from prometheus_client.parser import text_string_to_metric_families

from harness.servers.receiver import receiving
from harness.waiting import wait_until
from harness.worlds.catalogue_copies import note_as_compared
from harness.worlds.http_world import EVENT_TOKEN, HttpWorld
from harness.worlds.world import ADMIN, READER, unavailable
from polyshare.errors import TooLarge
from polyshare.registry.catalogue.database import SqlCatalogue
from polyshare.registry.operations.monitoring import read_state

TOKEN = "for-prometheus"


@pytest.fixture
def http(tmp_path):
    http = HttpWorld(tmp_path)
    (tmp_path / "metrics.token").write_text(TOKEN)
    configure(http, metrics_token_file=str(tmp_path / "metrics.token"), webhook_destinations="127.0.0.1")
    return http


@pytest.fixture
def world(http, database):
    """On each kind of database."""
    http.world.catalogue = SqlCatalogue(note_as_compared(database))
    http.use(catalogue=http.world.catalogue)
    yield http.world
    http.world.catalogue.close()


def configure(http, **settings):
    http.use(settings=replace(http.world.ports.settings, **settings))


def ask(http, token=TOKEN, function="sweep"):
    return http.call(function, "GET", "/metrics", caller=None, token=token)


def scrape(http):
    """The values by their name without its prefix, followed by the values of the labels."""
    reply = ask(http)
    assert (reply.status, reply.headers["content-type"]) == (200, "text/plain; version=0.0.4; charset=utf-8")
    samples = [one for family in text_string_to_metric_families(reply.body.decode()) for one in family.samples]
    return {" ".join([one.name.removeprefix("polyshare_"), *one.labels.values()]): one.value for one in samples}


def test_only_the_metrics_token_reads_them(http):
    others = ["", "wrong", EVENT_TOKEN, http.token(ADMIN)]
    assert [ask(http, token).status for token in others] == [401] * 4
    configure(http, broker_url="http://broker.invalid")
    assert ask(http, "").status == 401


def test_without_a_token_they_are_open_only_on_a_cluster(http):
    configure(http, metrics_token_file="")
    assert "POLYSHARE_METRICS_TOKEN_FILE" in ask(http, "").detail
    configure(http, broker_url="http://broker.invalid")
    assert ask(http, "").status == 200
    assert b"polyshare_part_up" not in ask(http, "", "translate").body  # a public function with events


def test_counters_exist_before_their_first_increase(http, world):
    values = scrape(http)
    assert {name: value for name, value in values.items() if value} == {
        "part_up database": 1,
        "part_up store": 1,
        "sweep_age_seconds": math.inf,
    }
    assert values["uploads_refused_total too_large http"] == values["jobs_failed train"] == 0


def test_failed_jobs_count_for_an_hour_and_are_not_named(http, world):
    dataset = world.dataset(name="hush", visibility="private")
    world.model(dataset.id, name="hush-good")
    world.model(dataset.id, name="hush-bad", parameters={"fail": "hush"})
    world.settle()
    assert scrape(http)["jobs_failed train"] == 1
    assert [word for word in (b"hush", b"acme", b"alice", dataset.id.encode()) if word in ask(http).body] == []
    world.clock.time += 3601
    assert scrape(http)["jobs_failed train"] == 0


def test_each_refused_upload_counts_once(http, world):
    configure(http, quota="10")
    for _ in range(2):
        with pytest.raises(TooLarge):
            world.dataset({"rows.csv": bytes(11)})
    reserve = {"organization_id": "acme", "samples_dimension": [1], "size_bytes": 11}
    assert http.call("mlaas", "POST", "/dataset", reserve).status == 413
    world.dataset({"rows.csv": b"fits"})
    world.sweep()
    world.drop("acme/large/", {"rows.csv": bytes(11)})
    world.drop("acme/wrong/", {"rows.csv": b"1"}, marker=b"{")
    world.settle(sweeps=3)
    assert {name: value for name, value in scrape(http).items() if "refused" in name} == {
        "uploads_refused_total too_large http": 3,
        "uploads_refused_total too_large inbox": 1,
        "uploads_refused_total invalid inbox": 1,
    }


def test_a_webhook_is_failing_until_its_event_arrives(http, world):
    with receiving() as receiver:
        assert http.call("webhooks", "POST", "/", {"url": receiver.url}, caller=READER).status == 201
        receiver.status = 503
        world.dataset()
        world.settle()
        assert scrape(http)["webhooks_failing"] == 1
        receiver.status = 204
        world.settle(sweeps=1)
        assert scrape(http)["webhooks_failing"] == 0


def test_waiting_work_ages_while_nothing_runs(http, world):
    world.sweep()
    world.dataset()
    world.clock.time += 700
    ages = ("sweep_age_seconds", "writes_age_seconds", "outbox_age_seconds")
    assert [round(scrape(http)[name]) for name in ages] == [700] * 3
    world.settle(sweeps=1)
    assert [round(scrape(http)[name]) for name in ages] == [0] * 3


def test_a_sweep_with_a_failed_duty_does_not_count(http):
    http.world.sweep()
    http.clock.time += 700
    http.use(inbox=unavailable)
    http.world.sweep()
    assert scrape(http)["sweep_age_seconds"] == 700


def test_a_hanging_store_is_down_and_hides_nothing_else(http, slow):
    released = threading.Event()
    http.use(store=released.wait)
    try:
        values = scrape(http)
    finally:
        released.set()
    assert (values["part_up store"], values["part_up database"], values["webhooks_failing"]) == (0, 1, 0)


def test_a_stopped_database_has_no_old_values(http):
    assert "outbox_depth" in scrape(http)
    http.use(catalogue=SqlCatalogue("postgresql://nobody@127.0.0.1:1/none"))
    up = {sample.labels["part"]: sample.value for sample in read_state(http.world.ports)}
    assert up == {"database": 0, "store": 1}
    wait_until(lambda: ask(http).status == 503)  # which raises the alert PolyshareDown


def test_an_emptied_database_fails_the_scrape(http, tmp_path):
    http.world.dataset()
    http.world.settle(sweeps=1)
    http.use(catalogue=SqlCatalogue(f"sqlite:///{tmp_path / 'empty.db'}"))
    wait_until(lambda: ask(http).status == 503)
    assert "rebuild" in ask(http).detail


def test_disks_of_own_servers_are_not_guessed(http, tmp_path):
    (tmp_path / "ledger").mkdir()
    configure(http, data=str(tmp_path), database="postgresql://elsewhere/polyshare")
    assert {name for name in scrape(http) if "disk" in name} == {"disk_free_bytes ledger", "disk_size_bytes ledger"}

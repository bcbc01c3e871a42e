"""Commits, tags, searches and left-out files in the protocol of the Hugging Face Hub."""

from __future__ import annotations

from pathlib import Path
from urllib.parse import quote

import pytest

from harness.clients.hub_client import Hub, file, large
from harness.worlds.http_world import Reply
from harness.worlds.world import ALICE, ANONYMOUS, BOB, CAROL, READER
from polyshare.core.domain.assets import Caller
from polyshare.core.domain.foreign_aliases import from_alias, is_alias, to_alias
from polyshare.core.domain.gitignore import GitIgnore

API = "/api/models/acme/net"


@pytest.fixture
def hub(tmp_path: Path) -> Hub:
    """With three versions, whose file `a` has their number."""
    hub = Hub(tmp_path)
    hub.create()
    for number in b"123":
        hub.commit(file("a", bytes([number])))
    return hub


def tag(hub: Hub, name: str, revision: str = "main", caller: Caller = ALICE) -> Reply:
    return hub.call("POST", f"{API}/tag/{revision}", {"tag": name}, caller)


def tags(hub: Hub, caller: Caller = ALICE) -> list[str]:
    return [one["name"] for one in hub.call("GET", f"{API}/refs", caller=caller).json["tags"]]


def test_tags_keep_their_spelling_and_their_version(hub: Hub) -> None:
    wanted = {"v1": "1", "V1": "2", "1.0": "3", "rc/1": "1", "x" * 40: "2"}
    assert {tag(hub, name, version).status for name, version in wanted.items()} == {200}
    assert {name: hub.read("a", quote(name, safe="")).body.decode() for name in tags(hub)} == wanted
    assert (tag(hub, "v1").status, hub.read("a", "refs%2Ftags%2Fv1").body) == (409, b"1")
    assert {tag(hub, name).status for name in ("2", "main", "a" * 40, "", "x" * 65)} == {400}


def test_only_those_who_govern_a_version_change_its_tags(hub: Hub) -> None:
    tag(hub, "v1", "1")
    callers = BOB, READER, CAROL, ANONYMOUS
    assert [tag(hub, "v1", caller=one).status for one in callers] == [403, 403, 404, 401]
    assert [hub.call("DELETE", f"{API}/tag/v1", caller=one).status for one in callers] == [403, 403, 404, 401]
    assert hub.call("DELETE", "/api/datasets/acme/net/tag/v1").status == 404
    assert tags(hub) == ["v1"]


def test_history_lacks_revoked_and_unreadable_versions(hub: Hub) -> None:
    def commits(caller: Caller) -> int:
        return len(hub.call("GET", f"{API}/commits/main", caller=caller).json)

    for version in "12":
        tag(hub, f"v{version}", version)
    hub.http.world.govern("visibility", "acme%2Fnet@1", {"visibility": "private"})
    assert (commits(ALICE), commits(BOB), tags(hub, BOB)) == (3, 2, ["v2"])
    hub.http.world.govern("revoke", "acme%2Fnet@2", {"reason": "wrong"})
    assert (commits(ALICE), tags(hub), tag(hub, "again", "2").status) == (2, ["v1"], 404)
    assert hub.call("DELETE", f"{API}/tag/v2").status == 200


def test_commits_come_in_pages(hub: Hub) -> None:
    first = hub.call("GET", f"{API}/commits/main", query="limit=2")
    assert first.headers["link"].endswith(f'{API}/commits/1?limit=2>; rel="next"')
    last = hub.call("GET", f"{API}/commits/1", query="limit=2")
    assert [hub.read("a", one["id"]).body for one in first.json + last.json] == [b"3", b"2", b"1"]
    assert "link" not in last.headers


def test_commit_keeps_hidden_data_and_reports_other_hidden_files(hub: Hub) -> None:
    reply = hub.commit(file(".zgroup", b"{}"), file(".env", b"secret"), large("in/.git/pack", b"never sent"))
    assert hub.paths() == [".zgroup", "a"]
    assert reply.headers["x-hf-warning"].endswith("left out hidden or ignored files: .env, in/.git/pack")


def test_commit_of_a_delivery_is_refused(hub: Hub) -> None:
    reply = hub.commit(file("late/polyshare-delivery.json", b"{}"))
    assert "have a delivery in late" in reply.json["error"]
    assert hub.paths() == ["a"]


def test_unknown_routes_are_explained_in_the_field_that_clients_show(hub: Hub) -> None:
    reply = hub.call("GET", f"{API}/leaderboard")
    assert "does not support /api/models/acme/net/leaderboard" in reply.json["error"]
    assert "x-error-code" not in reply.headers


@pytest.mark.parametrize("name", ["best", "Best", "1st", "_a_", "a-", "größe", "x--a", "1_065", "x--_999"])
def test_foreign_aliases_read_back(name: str) -> None:
    assert is_alias(to_alias(name))
    assert from_alias(to_alias(name)) == name


def test_gitignore_follows_the_rules_of_git() -> None:
    rules = GitIgnore("# note\n*.log\n!keep.log\nbuild/\n/top\ndata/*.csv\nruns/**/tmp\nout/**\n!build/x\n\\#a\n")
    ignored = ["a/b.log", "a/build/x", "build/x", "top", "top/a", "data/a.csv", "runs/tmp", "runs/1/tmp", "out/a", "#a"]
    kept = ["a/keep.log", "build", "a/top", "data/in/a.csv", "a/data/a.csv", "out", "# note"]
    assert [path for path in ignored + kept if rules.ignores(path)] == ignored

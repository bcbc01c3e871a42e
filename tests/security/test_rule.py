"""Every route × kind of asset × history × caller, against harness/access/rule.py.

Classify each new route: in harness/access/doors.py if it leads to an asset, and otherwise in OTHERS.
"""

import sqlite3
from contextlib import closing

import pytest

from harness.access.doors import (
    DATASET,
    DOORS,
    FILES,
    IMPORTED,
    KINDS,
    REQUIRE,
    SECRET,
    TRANSLATION,
    filled,
    knock,
)
from harness.access.rule import Facts
from harness.worlds.http_world import FOLDER, HttpWorld
from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, DAVE, READER, function
from polyshare.core.domain.assets import ANONYMOUS
from polyshare.registry.operations.reading.status import status
from polyshare.registry.operations.recovery.outdated import check_database

OTHERS = """
# Jobs, which have their requester's access: see test_access.py.
complete_job POST /{job}/start
complete_job POST /{job}/inputs
complete_job POST /{job}/progress
complete_job POST /{job}/log
complete_job POST /{job}/outputs
complete_job POST /{job}/checkpoints
complete_job POST /{job}/complete
query_status GET /
# Totals for publishers: see tests/unit/registry/operations/storage/test_usage.py.
catalogue GET /usage
# The ledger, which is public.
prove GET /trust-root
prove GET /proof/{address}
prove GET /records
prove GET /abi
prove POST /ledger
# The caller's own uploads: see test_recall.py for names, and test_http_secrecy.py for known hashes.
hf POST /api/repos/create
hf POST /api/validate-yaml
hf PUT /api/lfs/parts
hf POST /{org}/{name}.git/info/lfs/objects/batch
hf POST /{kind}/{org}/{name}.git/info/lfs/objects/batch
hf POST /{org}/{name}.git/info/lfs/objects/sent
hf POST /{kind}/{org}/{name}.git/info/lfs/objects/sent
hf POST /{org}/{name}.git/info/lfs/objects/verify
hf POST /{kind}/{org}/{name}.git/info/lfs/objects/verify
hf POST /api/{kind}/{org}/{name}/commit/{revision}
mlaas POST /dataset
mlaas POST /model/unverified
mlaas PUT /model/{id}
mlaas POST /train/{id}
page POST /datasets
page POST /datasets/{id}/urls
page POST /datasets/{id}/confirm
register_dataset POST /
register_dataset POST /inbox
register_dataset POST /notifications
register_dataset POST /{id}/urls
register_dataset POST /{id}/confirm
register_model POST /delivery
register_model POST /{id}/urls
register_model POST /{id}/confirm
# Aliases, for those who can both use and govern a version: see tests/unit/registry/huggingface/test_refs.py.
hf POST /api/{kind}/{org}/{name}/tag/{revision}
hf DELETE /api/{kind}/{org}/{name}/tag/{revision}
# No asset. Events are tested in tests/unit/registry/operations/webhooks.
webhooks GET /
webhooks POST /
webhooks POST /{webhook}/test
webhooks POST /{webhook}/remove
register_model GET /environment
govern GET /origins
govern POST /origins
govern GET /people
govern POST /people
govern GET /tokens
govern POST /tokens
govern POST /tokens/{name}/revoke
hf GET /api/whoami-v2
hf GET /api/{kind}/{org}/{name}/xet-write-token/{revision}
page GET /verify
page GET /reference
page GET /add
page POST /left-out
page POST /compare
page GET /static/{name}
page POST /sign-in
page GET /invitation
page POST /join
page GET /sign-in
page POST /session
page GET /issuer
page GET /signed-in
page POST /sign-out
"""


def routes():
    names = sorted(path.parent.name for path in FOLDER.glob("*/handler.py"))
    return {f"{name} {route.method} {route.path}": route for name in names for route in function(name).routes}


def test_every_route_is_classified():
    others = {line for line in OTHERS.splitlines() if line and not line.startswith("#")}
    assert routes().keys() == DOORS.keys() | others


SHARE, UNSHARE = (("share", {"organisation": "other"}),), (("unshare", {"organisation": "other"}),)
EVALUATE_ONLY = {"organisation": "other", "evaluate_only": {"evaluations": 5}}
HISTORIES = {  # visibility at first, changes, and the facts after them
    "private": ("public", [("visibility", {"visibility": "private"})], {"visibility": "private"}),
    "published": ("private", [("visibility", {"visibility": "public"})], {"visibility": "public"}),
    "shared": ("private", SHARE, {"shared_with": {"other"}}),
    "unshared": ("organisation", SHARE + UNSHARE, {}),
    "revoked": ("public", [("revoke", {"reason": "backdoor"})], {"revoked": True}),
    "erased": ("public", [*SHARE, ("erase", {"confirm": "<id>"})], {"erased": True}),
    "ancestor revoked": ("organisation", (), {}),
    "evaluate only": ("organisation", [*SHARE, ("share", EVALUATE_ONLY)], {"evaluated_by": {"other"}}),
}


def arrange(world, kind, history):
    visibility, changes, after = HISTORIES[history]
    common = {"name": "subject", "visibility": visibility, "metadata": {"note": SECRET, "framework": "sklearn"}}
    source = world.dataset({"rows.bin": b"rows"}, visibility="private")
    if kind == DATASET:
        leader = world.dataset(FILES, **common)
    elif kind == IMPORTED:
        leader = world.imported(FILES, trained_on=[source.id], **common)
    else:
        leader = world.model(source.id, parameters={"framework": "scikit-learn"}, **common)
    rows = world.dataset({"rows.csv": b"1"}, visibility="public")
    scorer = world.imported({"scorer.onnx": b"1"}, visibility="public", metadata={"framework": "onnx"})
    world.post("translate", "/", {"model": scorer.id})
    world.settle()
    world.govern("alias", leader.id, {"alias": "live"})
    if kind != DATASET:
        world.govern("require", leader.id, filled(REQUIRE, {"rows": rows.id}), ADMIN)
    subject = status(world.ports, ALICE, leader.id).translation if kind == TRANSLATION else leader.id
    document = world.get("fetch_asset", f"/{subject}")
    content = document.content or document.result.content
    for action, body in changes:
        world.govern(action, leader.id, filled(body, {"id": leader.id}))
    if history == "ancestor revoked":
        world.govern("revoke", source.id, {"reason": "poisoned"})
        after = {"sources_revoked": kind != DATASET}
    world.settle()
    values = {"id": subject, "ref": subject, "org": "acme", "name": document.name or subject, "root": content.root}
    values |= {"rows": rows.id, "scorer": scorer.id}
    values |= {"address": document.address, "revision": document.address[2:]}
    values |= {"path": content.files[-1].path, "sha256": content.files[-1].digest[7:]}
    values |= {
        "kind": "datasets" if kind == DATASET else "models",
        "type": {IMPORTED: "model_unverified"}.get(kind, kind),
    }
    return values, Facts(
        "alice", "acme", trained_on_private_data=kind == "model", **{"visibility": visibility, **after}
    )


def cases():
    """Each case knocks on all doors as seven callers, which takes seconds. One of them is a quick test."""
    for history in HISTORIES:
        kinds = (DATASET,) if history == "evaluate only" else KINDS
        for kind in kinds:
            is_quick = (kind, history) == (TRANSLATION, "shared")
            yield pytest.param(kind, history, marks=[] if is_quick else [pytest.mark.slow])


@pytest.mark.parametrize(("kind", "history"), list(cases()))
def test_every_door_follows_the_rule(kind, history, tmp_path):
    http, table, wrong = HttpWorld(tmp_path), routes(), []
    values, facts = arrange(http.world, kind, history)
    callers = [(caller, http.token(caller)) for caller in (ALICE, BOB, READER, ADMIN, CAROL, DAVE)]
    with closing(sqlite3.connect(tmp_path / "catalogue.db")) as live, closing(sqlite3.connect(":memory:")) as saved:
        live.backup(saved)
        objects = dict(http.world.store._objects)
        for route, door in DOORS.items():
            for caller, token in (*callers, (ANONYMOUS, "")):
                reply = knock(http, route, door, token, values)
                if reply.status < 400 and " POST " in route:
                    saved.backup(live)
                    http.world.store._objects = dict(objects)  # the journal must not be ahead of the database
                    check_database(http.world.ports)
                text = reply.body.decode(errors="replace")
                is_open = reply.status < 400 and filled(door.shows, values) in text
                if door.rule == "govern":  # the change itself can still be refused
                    is_open = reply.status not in (401, 403, 404)
                is_admitted = bool(caller.subject or table[route].auth == "anyone") and door.needs(caller, facts)
                expected = kind in door.kinds and is_admitted and facts.allows(door.rule, caller)
                leaks = not facts.allows("warned", caller) and (SECRET in text or values["sha256"] in text)
                exists = reply.status in (409, 410) and not facts.reads(caller) and not facts.governs(caller)
                if is_open != expected or leaks or exists or reply.status >= 500:
                    wrong.append(f"{route} for {caller.subject or 'anybody'}: {reply.status} {text[-150:]}")
    assert not wrong, "\n".join(wrong)
    found = status(http.world.ports, ALICE, values["id"])
    assert (found.revoked, found.erased) == (facts.revoked, facts.erased)
    assert found.sources_revoked or history != "ancestor revoked" or kind == DATASET


def test_metadata_is_not_shown_among_the_fields_of_the_record(tmp_path):
    http = HttpWorld(tmp_path)
    asset = http.world.dataset(FILES, metadata={"contract": "0xforged", "id": "forged"})
    page = http.call("page", "GET", f"/assets/{asset.id}").body.decode()
    record, _, metadata = page.partition("<h2>Metadata</h2>")
    assert (asset.address in record, "forged" in record, "0xforged" in metadata) == (True, False, True)


def test_hub_client_is_not_told_a_digest_that_only_a_colleague_claims(tmp_path):
    http, size = HttpWorld(tmp_path), 17 * 2**20
    http.world.imported({"large.bin": bytes(size)}, BOB, name="model")
    body = {"files": [{"path": "large.bin", "size": size}]}
    assert http.call("hf", "POST", "/api/models/acme/model/preupload/main", body).json["files"][0]["oid"] is None

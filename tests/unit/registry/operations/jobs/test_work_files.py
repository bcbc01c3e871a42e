"""Only readers of a model and of all its inputs learn anything about its work files."""

from hashlib import sha256

import pytest
import sqlalchemy as sa

from harness.clients.page_requests import get, tab
from harness.worlds.http_world import HttpWorld
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, BOB, CAROL, EVERYBODY, World, rebuilt
from polyshare.core.api import Prune
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, Forbidden
from polyshare.registry.catalogue.tables import files
from polyshare.registry.operations.governance.prune import prune
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.reading.listing import listing
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import rebuild
from polyshare.registry.operations.storage.usage import usage
from polyshare.registry.ports import Bucket

ROWS = b"private rows"
MODEL = {"model.bin": b"weights"}
WORK = {"holdout.csv": ROWS, "model.bin": b"earlier weights"}


@pytest.fixture
def http(tmp_path):
    return HttpWorld(tmp_path)


def start(world, **more):
    data = world.dataset(name="data", visibility="private").id
    return world.model(data, name="m", visibility="public", translate=False, **more).id, ManualJob(world)


def train(world, **more):
    model, job = start(world, **more)
    job.complete(MODEL, work=WORK)
    return model


def read(world, model, path, part="work"):
    return read_file(world.ports, ALICE, model, path, part=part, limit=100)


def readers(http, model):
    """The callers who get the work files. All doors must agree."""
    found = set()
    for caller in EVERYBODY:
        who = caller if caller.subject else None
        replies = [
            http.call("fetch_asset", "GET", f"/{model}/work", caller=who),
            http.call("fetch_asset", "GET", f"/{model}/files/holdout.csv", query="part=work", caller=who),
            http.call("fetch_asset", "POST", f"/{model}/urls", {"paths": ["holdout.csv"], "part": "work"}, caller=who),
            get(http, f"/assets/{model}/files/holdout.csv", who, query="part=work"),
            get(http, f"/assets/{model}", who, query="tab=files&part=work"),
        ]
        if all(reply.status == 200 for reply in replies):
            found.add(caller.subject)
        else:
            assert {reply.status for reply in replies} <= {403, 404}
    return found


def test_readers_need_the_model_and_each_input_on_every_request(http):
    world = http.world
    base = world.imported(visibility="private").id
    model = train(world, inputs={"base": base})
    world.govern("share", base, {"organisation": "other"})
    world.govern("share", "acme/data", {"organisation": "other", "evaluate_only": {"evaluations": 1}})
    world.govern("visibility", "acme/data", {"visibility": "organisation"})
    assert readers(http, model) == {"alice"}
    world.govern("share", "acme/data", {"organisation": "other", "expires": world.clock.now() + 60})
    assert readers(http, model) == {"alice", "carol"}
    world.clock.time += 61
    world.govern("visibility", base, {"visibility": "public"})
    assert readers(http, model) == {"alice", "bob", "rita", "ada"}
    world.govern("visibility", model, {"visibility": "private"})
    assert readers(http, model) == {"alice"}
    world.govern("erase", base, {"confirm": base})
    assert readers(http, model) == set()


def test_documents_pages_and_refusals_reveal_no_name(http):
    model = train(http.world)
    assert "holdout" not in str(http.world.get("fetch_asset", f"/{model}"))
    assert "Work files" in tab(http, model, "files")
    assert "holdout.csv" in tab(http, model, "files", part="work")
    assert "Work files" not in tab(http, model, "files", BOB)
    (refusal,) = {
        http.call("fetch_asset", "GET", f"/{model}/files/{path}", query="part=work", caller=CAROL).detail
        for path in ("holdout.csv", "absent")
    }
    assert "all its inputs" in refusal


def test_only_the_work_files_of_a_public_model_are_audited(http):
    model = train(http.world)
    for part, content in (("main", MODEL), ("work", WORK)):
        reply = http.call("fetch_asset", "GET", f"/{model}/files/model.bin", query={"part": part})
        assert reply.body == content["model.bin"]
        http.world.post("fetch_asset", f"/{model}/urls", {"paths": ["model.bin"], "part": part})
    entries = http.world.get("govern", f"/audit?asset={model}").entries
    assert [entry.detail["part"] for entry in entries if entry.action == "read"] == ["work", "work"]


def test_colleague_can_neither_claim_nor_find_nor_measure_them(database):
    world = World(settings={"database": database})
    train(world)
    assert world.declared({"rows": ROWS, **MODEL}, BOB).missing == ["rows"]
    for content, count in ((ROWS, 0), (b"weights", 1)):
        assert len(listing(world.ports, BOB, sha256=sha256(content).hexdigest()).assets) == count
    for caller, size in ((BOB, 7), (ALICE, 34)):
        assert {name.name: name.bytes for name in usage(world.ports, caller).organisations[0].names}["m"] == size


def test_damage_and_repair_show_no_path(http):
    world = http.world
    model = train(world)
    (row,) = world.rows(sa.select(files).where(files.c.path == "holdout.csv"))
    world.store.delete(Bucket.BLOBS, [row.key])
    assert list(map(str, check_registry(world.ports, CheckTally(), Silent()))) == ["acme/m@1: work file 1 is missing"]
    assert "holdout" not in str(world.get("query_status", f"/{model}", BOB))
    world.dataset({"again": ROWS})
    world.settle()
    assert "holdout" not in str(world.get("query_status", f"/{model}", BOB))
    assert read(world, model, "holdout.csv") == ROWS
    assert check_registry(world.ports, CheckTally(), Silent()) == []


@pytest.mark.parametrize("ending", ["trained", "failed", "cancelled"])
def test_they_survive_a_rebuild_but_no_erasure(world, ending):
    model, job = start(world)
    if ending == "cancelled":
        cancel(world.ports, ALICE, model)
    job.complete(MODEL, work=WORK, outcome="failed" if ending == "failed" else "trained")
    assert read(rebuilt(world), model, "holdout.csv") == ROWS
    (row,) = world.rows(sa.select(files).where(files.c.path == "holdout.csv"))
    world.govern("erase", model, {"confirm": model})
    assert world.store.head(Bucket.BLOBS, row.key) is None


@pytest.mark.parametrize(("path", "prefix"), [("model.bin", "/working/"), ("other.bin", "")])
def test_large_file_can_have_the_size_and_path_of_the_model(world, path, prefix):
    model, job = start(world)
    job.complete({"model.bin": b"m" + bytes(SMALLEST_PART)}, work={path: b"w" + bytes(SMALLEST_PART)}, prefix=prefix)
    assert read(world, model, "model.bin", "main").startswith(b"m")
    assert read(world, model, path).startswith(b"w")


def test_examples_and_their_differences_are_only_for_readers_of_all_inputs(http):
    world = http.world
    model, job = start(world, inputs={"base": world.imported(visibility="private").id})
    job.complete(MODEL, work={**WORK, "polyshare-examples.csv": ROWS})
    world.govern("visibility", "acme/data", {"visibility": "organisation"})
    translation = world.post("translate", "/", {"model": model}).id
    job = ManualJob(world)
    assert [item["path"] for item in job.document.channels["polyshare-examples"]] == ["polyshare-examples.csv"]
    job.complete({}, work=WORK, outcome="failed", reason="other answers")
    assert readers(http, translation) == readers(http, model) != set()
    assert "bob" not in readers(http, translation)
    world.post("translate", "/", {"model": model}, BOB)
    assert "polyshare-examples" not in ManualJob(world).document.channels


SOURCE = {"train.py": b"1"}


def test_a_resumed_training_passes_no_work_files_to_the_readers_of_other_data(http):
    world = http.world
    first = train(world)
    public = world.dataset({"other": b"1"}, visibility="public").id
    more = {"resume": first, "source": SOURCE, "image": "uv:sklearn", "visibility": "public", "translate": False}
    with pytest.raises(Forbidden, match="all its inputs"):
        world.model(public, caller=BOB, **more)
    second = world.model(public, **more).id
    ManualJob(world).complete(MODEL, work=WORK)
    assert readers(http, second) == readers(http, first)
    assert "resumed it" in prune(world.ports, ALICE, "acme/m", Prune(work=True)).kept[0].reason


def test_pruning_the_work_files_keeps_the_model_and_its_examples(http):
    world = http.world
    model, job = start(world)
    job.complete(MODEL, work={"holdout.csv": ROWS, "same.bin": b"weights", "polyshare-examples.csv": b"x"})
    before = world.get("fetch_asset", f"/{model}")
    assert prune(world.ports, ALICE, "acme/m", Prune(work=True, confirm=[model])).bytes == len(ROWS)
    assert world.get("fetch_asset", f"/{model}") == before
    assert ROWS not in [world.store.get(Bucket.BLOBS, one.key) for one in world.store.list(Bucket.BLOBS)]
    world.lose_database()
    rebuild(world.ports)
    assert [file.path for file in world.get("fetch_asset", f"/{model}/work").files] == ["polyshare-examples.csv"]
    assert read(world, model, "model.bin", "main") == b"weights"
    with pytest.raises(Conflict, match="were pruned"):
        world.model("acme/data", resume=model, source=SOURCE, image="uv:sklearn")

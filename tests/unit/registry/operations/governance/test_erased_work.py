"""An erasure deletes the work files, logs and reports that nobody can read after it, and nothing else."""

from contextlib import suppress
from hashlib import sha256

import pytest
import sqlalchemy as sa

from harness.worlds.catalogue_copies import dump
from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, BOB, World
from polyshare.core.disk.progress import Silent
from polyshare.core.domain.hashing import SMALLEST_PART
from polyshare.errors import Conflict, Forbidden, Unavailable
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE, add_stage
from polyshare.registry.catalogue.tables import assets, files
from polyshare.registry.operations import journal
from polyshare.registry.operations.earlier.left_reports import LeftReport, left_reports
from polyshare.registry.operations.jobs.cancel import cancel
from polyshare.registry.operations.journal.changes import ErasureBegun
from polyshare.registry.operations.reading.fetch_asset import read_file
from polyshare.registry.operations.recovery.check import CheckTally, check_registry
from polyshare.registry.operations.recovery.rebuild import empty_catalogue, rebuild
from polyshare.registry.operations.storage.usage import usage
from polyshare.registry.ports import Bucket, Signed

MODEL = {"model.bin": b"weights"}
WORK = {"zebedee-7.csv": b"zebedee rows", "polyshare-examples.csv": b"zebedee examples", "same.bin": b"weights"}
REPORT = {"run.log": b"zebedee is ill", "saved/output/zebedee.csv": b"1", "saved/checkpoints/last.pt": b"zebedee"}
OTHER_WORK = {"notes.txt": b"harmless"}
CODE = {"source": {"train.py": b"1"}, "image": "uv:sklearn", "translate": False}
SETTLING_SECONDS = 3600


@pytest.fixture
def world(tmp_path):
    return world_in(tmp_path / "catalogue")


def world_in(path):
    """`check` has several threads, so its database must be a file."""
    return World(settings={"database": f"sqlite:///{path}"})


def rebuilt(world):
    empty_catalogue(world.ports, keep_credentials=False)
    rebuild(world.ports)
    return world


def add_data(world, name="data", **more):
    return world.dataset({"rows.csv": name.encode()}, name=name, **more).id


def start(world, data, **more):
    return world.model(data, **CODE, **more).id, ManualJob(world)


def train(world, data, work=WORK, **more):
    model, job = start(world, data, **more)
    job.complete(MODEL, work=work)
    return model


def train_with_report(world, data, report=REPORT, **more):
    model, job = start(world, data, **more)
    job._post("progress", attempt=1, stage="running", log_tail="zebedee is ill")
    job._post("log", attempt=1, start=0, data=b"zebedee is ill", mark="")
    job.complete(MODEL, report, metadata={"metric_f1": 0.9})
    return model


def erase(world, asset):
    world.govern("erase", asset, {"confirm": asset})


def is_complete(world, asset):
    """Whether the erasure is complete after enough time."""
    world.clock.time += SETTLING_SECONDS
    world.sweep()
    return world.get("query_status", f"/{asset}").erasure_complete


def traces(world):
    """The objects and tables that have the content, a name or a digest of the work files."""
    places = {table.name: str(rows).encode() for table, rows in dump(world.catalogue).items()}
    for bucket in Bucket:
        places |= {item.key: world.store.get(bucket, item.key) for item in world.store.list(bucket)}
    digest = sha256(WORK["zebedee-7.csv"]).hexdigest().encode()
    return [place for place, data in places.items() if b"zebedee" in data or digest in data]


def has_work(world, model):
    return bool(world.rows(sa.select(files).where(files.c.asset == model, files.c.part == "work")))


def damage(world):
    return check_registry(world.ports, CheckTally(), Silent())


def test_the_erasure_follows_each_resume_and_keeps_the_models(database):
    world = World(settings={"database": database})
    data, other = add_data(world), add_data(world, "other")
    chain = [train(world, data, name="m")]
    for _ in range(3):
        chain.append(train(world, other, resume=chain[-1], name="m"))
    translation = world.post("translate", "/", {"model": chain[-1], "signature": {"framework": "sklearn"}}).id
    ManualJob(world).complete({}, work={"zebedee.txt": b"zebedee answers"}, outcome="failed", reason="other answers")
    unrelated = train(world, other, OTHER_WORK)
    documents = [world.get("fetch_asset", f"/{model}").result for model in chain]
    assert world.get("govern", f"/{data}/impact").work.trainings == [*(f"acme/m@{n}" for n in range(1, 5)), translation]
    erase(world, data)
    assert traces(world) == []
    assert is_complete(world, data)
    assert {name.name: name.bytes for name in usage(world.ports, ALICE).organisations[0].names}["m"] == 4 * 7 + 1
    assert damage(world) == []
    assert [world.get("fetch_asset", f"/{model}").result for model in chain] == documents
    assert traces(rebuilt(world)) == []
    assert read_file(world.ports, ALICE, chain[0], "model.bin", part="main", limit=100) == b"weights"
    assert read_file(world.ports, ALICE, unrelated, "notes.txt", part="work", limit=100) == b"harmless"
    assert damage(world) == []


@pytest.mark.parametrize("channel", ["test", "imported model", "trained model", "translation"])
def test_any_input_counts(world, channel):
    data = add_data(world)
    erased = add_data(world, "test") if channel == "test" else world.imported({"model.onnx": b"1"}).id
    if channel == "trained model":
        erased = train(world, data, OTHER_WORK)
    used = erased
    if channel == "translation":
        used = world.post("translate", "/", {"model": erased}).id
        world.settle()
    model = train(world, data, inputs={"extra": used})
    assert world.get("govern", f"/{erased}/impact").work.trainings == [model]
    erase(world, erased)
    assert traces(world) == []
    assert is_complete(world, erased)


def test_readable_work_files_of_descendants_stay(world):
    data, other = add_data(world, visibility="private"), add_data(world, "other")
    tuned = train(world, other, OTHER_WORK, inputs={"base": train(world, data)})
    erase(world, data)
    assert is_complete(world, data)
    assert traces(world) == []
    assert read_file(world.ports, ALICE, tuned, "notes.txt", part="work", limit=100) == b"harmless"


def test_the_erasure_deletes_logs_and_reports_and_keeps_the_records(database):
    world = World(settings={"database": database})
    data = add_data(world)
    first = train_with_report(world, data, name="m")
    models = [first, train_with_report(world, add_data(world, "other"), resume=first)]
    models.append(train_with_report(world, data, {}))  # its log is only in the catalogue
    results = [world.get("fetch_asset", f"/{model}").result for model in models]
    assert len(world.get("govern", f"/{data}/impact").work.trainings) == 3
    erase(world, data)
    assert traces(world) == []
    assert is_complete(world, data)
    assert damage(world) == []
    assert traces(rebuilt(world)) == []
    assert [world.get("fetch_asset", f"/{model}").result for model in models] == results
    assert damage(world) == []
    with pytest.raises(Forbidden, match="or it was erased"):
        world.get("fetch_asset", f"/{first}/log")


def test_an_earlier_erasure_leaves_the_report_to_the_owner_until_it_is_repeated(world):
    data = add_data(world)
    model = train_with_report(world, data, name="m")
    with world.catalogue.transaction() as connection:
        now = world.clock.now()
        journal.record(connection, world.ports, get_asset(connection, data), ErasureBegun(at=now, time=now))
    assert is_complete(world, data)
    assert is_complete(rebuilt(world), data)
    assert left_reports(world.ports) == [LeftReport("acme/m@1", "alice", data, sorted(REPORT))]
    assert world.get("fetch_asset", f"/{model}/log").data == REPORT["run.log"]
    with pytest.raises(Forbidden):
        world.get("fetch_asset", f"/{model}/log", BOB)
    erase(world, data)
    assert traces(world) == []
    assert left_reports(rebuilt(world).ports) == []
    assert is_complete(world, data)
    assert damage(world) == []


@pytest.mark.parametrize("ending", ["trained", "failed", "cancelled"])
def test_the_erasure_waits_for_a_running_job_and_deletes_what_it_stores(world, ending):
    data, other = add_data(world), add_data(world, "other")
    model, job = start(world, other, resume=train(world, data))
    for erased in (data, other):
        erase(world, erased)
    assert not is_complete(world, data)
    if ending == "cancelled":
        cancel(world.ports, ALICE, model)
    large = {"large.bin": b"zebedee" + bytes(SMALLEST_PART)}
    job.complete(MODEL, work=WORK | large, outcome="failed" if ending == "failed" else "trained")
    world.settle(sweeps=1)
    assert traces(world) == []
    assert is_complete(world, data)
    assert is_complete(world, other)


def test_the_state_of_a_lost_attempt_and_a_late_upload_are_deleted(world):
    data = add_data(world)
    model, job = start(world, data)
    erase(world, data)
    assert not is_complete(world, data)
    late = {"path": "late", "size": 7, "part": 1, "sha256": sha256(b"zebedee").hexdigest()}
    job._post("progress", attempt=1, stage="running")
    (url,) = job._post("outputs", parts=[late]).urls
    job._post("checkpoints", attempt=1, files=[], work=job._upload(WORK))
    world.runner.queue.clear()
    world.settle(sweeps=1)
    assert world.row(assets, model).state == "failed"
    assert traces(world) == []
    assert not world.get("query_status", f"/{data}").erasure_complete
    assert world.store.request("PUT", Signed(url.url, url.headers), b"zebedee") == 200
    assert is_complete(world, data)
    assert traces(world) == []


@pytest.mark.parametrize("history", ["nothing", "purged early", "pruned", "rebuilt", "repaired"])
def test_sweep_completes_the_erasures_of_earlier_releases(world, history):
    data = add_data(world)
    model = train(world, data, name="m")
    if history == "pruned":
        world.govern("prune", "acme/m", {"work": True, "confirm": [model]})
    if history == "rebuilt":
        rebuilt(world)
    if history == "repaired":  # the work file gets the blob of a dataset, which is then erased
        (row,) = world.rows(sa.select(files).where(files.c.path == "polyshare-examples.csv"))
        world.store.delete(Bucket.BLOBS, [row.key])
        assert damage(world)
        erase(world, world.dataset({"donor": WORK[row.path]}).id)
    with world.catalogue.transaction() as connection:
        now = world.clock.now()
        journal.record(connection, world.ports, get_asset(connection, data), ErasureBegun(at=now, time=now))
        again = now + 600 if history == "purged early" else None  # `down` completes an erasure before it has settled
        connection.execute(assets.update().where(assets.c.id == data).values(erase_again=again))
        add_stage(connection, data, ERASURE_COMPLETE, now)
    world.sweep()
    assert traces(world) == []
    assert is_complete(world, data)
    assert damage(world) == []


@pytest.mark.parametrize("method", ["put", "delete"])
@pytest.mark.parametrize("loses_database", [False, True])
def test_sweep_continues_after_a_failure_at_any_step(method, loses_database, tmp_path):
    for step in range(1, 100):
        world = world_in(tmp_path / str(step))
        data = add_data(world)
        model, job = start(world, data)
        job.complete(MODEL, REPORT, WORK)
        calls = fail_once(world.store, method, step)
        with suppress(Unavailable):
            erase(world, data)
        if len(calls) < step:
            return
        if loses_database:
            rebuilt(world)
        if world.row(assets, data).erased is None:
            assert has_work(world, model)
            continue
        assert damage(world) == []
        assert is_complete(world, data)
        assert traces(world) == []


def fail_once(store, method, step):
    """Have the store fail at this call of a method. Returns the list of calls."""
    calls, real = [], getattr(store, method)

    def call(*arguments, **options):
        calls.append(arguments)
        if len(calls) == step:
            raise Unavailable("the store does not answer")
        return real(*arguments, **options)

    setattr(store, method, call)
    return calls


def test_retained_work_files_delay_the_erasure(world):
    data = add_data(world)
    train(world, data)
    (row,) = world.rows(sa.select(files).where(files.c.path == "zebedee-7.csv"))
    delete = world.store.delete

    def retain(bucket, keys, **options):
        delete(bucket, set(keys) - {row.key}, **options)
        return set(keys) & {row.key}

    world.store.delete = retain
    with pytest.raises(Conflict, match="retains"):
        erase(world, data)
    assert damage(world) == []
    assert not is_complete(rebuilt(world), data)
    world.store.delete = delete
    assert is_complete(world, data)
    assert traces(world) == []

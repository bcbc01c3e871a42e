"""Requests for trainings: inputs, limits, cancelling, and the order of jobs."""

from __future__ import annotations

import pytest
import sqlalchemy as sa

from harness.worlds.world import ADMIN, ALICE, BOB, CAROL, World
from polyshare.core.domain.channels import PACKAGES
from polyshare.core.domain.job import RunState
from polyshare.errors import Conflict, Forbidden, Invalid, NotFound
from polyshare.registry.catalogue import search
from polyshare.registry.catalogue.tables import assets, audit, jobs, parents
from polyshare.registry.operations.jobs.requests import channels_of
from polyshare.registry.operations.reading.status import status


def files_in(world: World, model: str) -> dict[str, int]:
    (job,) = world.rows(sa.select(jobs).where(jobs.c.asset == model))
    with world.catalogue.reading() as connection:
        asset = connection.execute(sa.select(assets).where(assets.c.id == model)).one()
        channels = channels_of(connection, world.ports, job, asset)
    return {f"{name}/{item['path']}": item["size"] for name, items in channels.items() for item in items}


def test_each_input_has_its_channel_and_is_a_parent(world: World) -> None:
    digits, test, base = world.dataset({"train/a.csv": b"1"}), world.dataset({"b.csv": b"22"}), world.imported()
    world.settle()
    inputs = {"train": digits.id, "test": test.id, "base": base.id}
    model = world.model(None, inputs=inputs, translate=False)
    world.settle()
    assert world.row(assets, model.id).state == "trained"
    assert files_in(world, model.id) == {"train/a.csv": 1, "test/b.csv": 2, "base/model.bin": 7}
    linked = world.rows(sa.select(parents).where(parents.c.asset == model.id).order_by(parents.c.position))
    assert {one.role: one.parent for one in linked} == inputs
    (record,) = [r for r in world.get("fetch_asset", f"/{model.id}").lineage if r.id == model.id]
    assert record.roles == ["train", "test", "base"]


def test_input_test_replaces_only_the_test_folder_of_the_dataset(world: World) -> None:
    dataset = world.dataset({"train/a.csv": b"1", "validation/a.csv": b"22", "test/old.csv": b"333"})
    model = world.model(dataset.id, inputs={"test": world.dataset({"new.csv": b"4444"}).id}, translate=False)
    assert files_in(world, model.id) == {"train/a.csv": 1, "train/validation/a.csv": 2, "test/new.csv": 4}


def test_trained_model_can_be_the_base_of_another(world: World) -> None:
    digits = world.dataset().id
    first = world.model(digits, translate=False)
    with pytest.raises(Conflict, match="queued: a training can use it when it is finished"):
        world.model(digits, inputs={"base": first.id})
    world.settle()
    second = world.model(digits, inputs={"base": first.id}, translate=False)
    world.settle()
    assert world.row(assets, second.id).state == "trained"
    assert "base/model.bin" in files_in(world, second.id)


@pytest.mark.parametrize(
    ("dataset", "inputs", "reason"),
    [
        (None, {}, "needs a dataset or other inputs"),
        (None, {"model": "REF"}, "'model' is reserved"),
        ("REF", {"train": "REF"}, "either a dataset or the input train"),
        ("REF", {"more": "REF"}, "for two channels"),
    ],
)
def test_wrong_inputs_are_refused(world: World, dataset: str | None, inputs: dict[str, str], reason: str) -> None:
    ref = world.dataset().id
    with pytest.raises(Invalid, match=reason):
        world.model(dataset and ref, inputs=dict.fromkeys(inputs, ref))


@pytest.mark.parametrize(
    ("program", "reason"),
    [
        ("my fit.ipynb", 'is a notebook.*jupytext --to py "my fit.ipynb"`, and set program to my fit.py'),
        ("train.py", "train.ipynb is a notebook"),
        ("pkg", "set program to the file to run, such as src/pkg/__main__.py"),
    ],
)
def test_program_that_cannot_run_is_refused_with_advice(world: World, program: str, reason: str) -> None:
    source = dict.fromkeys(["my fit.ipynb", "train.ipynb", "src/pkg/__main__.py"], b"{}")
    with pytest.raises(Invalid, match=reason):
        world.model(world.dataset().id, source=source, program=program)
    assert not world.rows(sa.select(jobs))


def test_limits_are_the_operators_unless_requested() -> None:
    world = World("limits", {"job_limits": {"cpus": 2}, "job_maxima": {"memory_bytes": 2**30, "gpus": 1}})
    digits = world.dataset().id
    model = world.model(digits, gpus=1, disk=2**30)
    assert world.row(assets, model.id).request["limits"] == {
        "wall_seconds": 3600, "cpus": 2, "gpus": 1, "disk_bytes": 2**30
    }  # fmt: skip
    with pytest.raises(Invalid, match=f"at most {2**30} memory bytes here, not {2**31}"):
        world.model(digits, memory=2**31)
    with pytest.raises(Invalid, match="no GPUs of type 'a100': it has only one type"):
        world.model(digits, gpus=1, gpu_type="a100")


def test_the_runner_learns_that_a_training_will_be_translated(world: World) -> None:
    world.model(world.dataset().id, image="uv:sklearn")
    world.deliver()
    (job,) = world.runner.queue.values()
    assert job.translated_trainer.startswith("uv:sklearn@sha256:")


def test_the_runner_learns_what_a_job_needs() -> None:
    types: dict[str, dict[str, str]] = {"a100": {}, "t4": {}}
    world = World("needs", {"gpu_types": types})
    with pytest.raises(Invalid, match="no GPUs of type 'h100': choose a100 or t4"):
        world.model(world.dataset().id, gpus=1, gpu_type="h100")
    digits = world.dataset({"a.csv": b"x" * 1000})
    model = world.model(digits.id, gpus=2, gpu_type="t4", disk=2**30, translate=False)
    world.deliver()
    (job,) = world.rows(sa.select(jobs.c.id).where(jobs.c.asset == model.id))
    needs = {"organisation": "acme", "gpus": "2", "gpu_type": "t4", "volume": str(2**30 + 1000 + 2**14)}
    assert world.runner.queue[job.id, 1].requires == {**needs, "useful_cpus": "4"}
    late = world.model(digits.id, gpus=1, gpu_type="t4").id
    del types["t4"]
    world.deliver()
    assert (world.row(assets, late).state, world.row(assets, late).reason) == (
        "failed", "this registry has no GPUs of type 't4' any more"
    )  # fmt: skip


def test_admins_see_the_queue(world: World) -> None:
    digits = world.dataset().id
    for name in ("first", "second"):
        world.model(digits, name=name)
    world.deliver()
    found = world.get("query_status", "/", ADMIN).jobs
    assert [(one.position, one.name, one.state) for one in found] == [
        (1, "first", "queued"), (2, "second", "queued")
    ]  # fmt: skip
    with pytest.raises(Forbidden, match="only admins"):
        world.get("query_status", "/", BOB)


def test_cancelled_training_fails_with_the_callers_name(world: World) -> None:
    model = world.model(world.dataset().id)
    world.deliver()
    job = world.rows(sa.select(jobs.c.id).where(jobs.c.asset == model.id))[0].id
    state = world.runner.state(job)
    assert state is not None
    assert state.state is RunState.QUEUED
    with pytest.raises(Forbidden):
        world.govern("cancel", model.id, {}, BOB)
    world.govern("cancel", model.id, {}, ADMIN)
    world.deliver()
    assert world.runner.state(job) is None
    world.settle(sweeps=2)
    row = world.row(assets, model.id)
    assert (row.state, row.reason) == ("failed", f"cancelled by {ADMIN.subject}")
    assert row.result_anchored is not None
    with pytest.raises(Conflict, match="failed: there is nothing to cancel"):
        world.govern("cancel", model.id, {})
    logged = world.rows(sa.select(audit.c.action).where(audit.c.asset == model.id))
    assert [one.action for one in logged] == ["register", "cancel"]


def test_upload_can_be_cancelled(world: World) -> None:
    body = {"name": "digits", "files": [{"path": "a", "size": 1, "digest": "sha256:" + "0" * 64}]}
    upload = world.post("register_dataset", "/", body)
    assert status(world.ports, ALICE, "acme/digits").state == "uploading"
    with pytest.raises(NotFound):
        world.govern("cancel", "acme%2Fdigits", {}, BOB)
    world.govern("cancel", "acme%2Fdigits", {})
    row = world.row(assets, upload.id)
    assert (row.state, row.reason) == ("failed", f"cancelled by {ALICE.subject}")


def test_cancelling_a_name_means_its_unfinished_version(world: World) -> None:
    digits = world.dataset().id
    first = world.model(digits, name="reader", translate=False)
    world.settle()
    second = world.model(digits, name="reader", translate=False)
    world.govern("cancel", "acme%2Freader", {})
    assert [world.row(assets, one.id).state for one in (first, second)] == ["trained", "failed"]
    with pytest.raises(Conflict, match="trained: there is nothing to cancel"):
        world.govern("cancel", "acme%2Freader", {})


def test_organisations_take_turns_in_the_queue(world: World) -> None:
    many = [world.model(world.dataset().id) for _ in range(4)]
    other = world.model(world.dataset(caller=CAROL).id, CAROL)
    world.deliver()
    places = [status(world.ports, ALICE, one.id).position for one in many]
    assert places == [1, 3, 4, 5]
    assert status(world.ports, CAROL, other.id).position == 2


def test_running_jobs_have_used_their_organisations_turn(database: str) -> None:
    world = World(settings={"database": database})
    running, waiting = (world.model(world.dataset().id) for _ in range(2))
    other = world.model(world.dataset(caller=CAROL).id, CAROL)
    world.drop("third/dropped/", {"a.csv": b"1"})
    world.sweep()
    world.deliver()
    (row,) = world.rows(sa.select(jobs).where(jobs.c.asset == running.id))
    world.post("complete_job", f"/{row.id}/start", {"attempt": 1}, token=world.runner.queue[row.id, 1].token)
    assert status(world.ports, CAROL, other.id).position == 1
    assert status(world.ports, ALICE, waiting.id).position == 2
    listed = [(one.organisation, one.position) for one in world.get("query_status", "/", ADMIN).jobs]
    assert listed == [("acme", None), ("other", 1), ("third", 1), ("acme", 2)]


def test_models_are_found_by_their_metrics(world: World) -> None:
    digits = world.dataset(metadata={"licence": "MIT", "rows": 10, "clean": True, "release": "007", "gap": "-"}).id
    models = [world.model(digits, parameters={"framework": name}, translate=False).id for name in ("a", "b")]
    world.settle()
    with world.catalogue.transaction() as connection:  # the fake runner has no metrics
        for model, accuracy in zip(models, (0.8, 0.95), strict=True):
            search.index(connection, model, {"metric_accuracy": accuracy})

    def found(query: str) -> list[tuple[str, dict[str, object]]]:
        return [(one.id, one.fields) for one in world.get("catalogue", f"/?{query}").assets]

    assert found("where=accuracy>0.9") == [(models[1], {"accuracy": 0.95})]
    assert [one for one, _ in found("sort=accuracy")] == models[::-1]
    assert [one for one, _ in found("sort=accuracy:asc")] == models
    assert found("where=framework=a,accuracy<1") == [(models[0], {"framework": "a", "accuracy": 0.8})]
    assert found("where=licence=MIT,rows>=10&show=nothing") == [(digits, {"licence": "MIT", "rows": 10})]
    assert found("where=clean=true") == [(digits, {"clean": "true"})]
    assert found("where=release=007") == found("where=release!=8") == [(digits, {"release": "007"})]
    assert found("where=release!=007") == found("where=rows!=10.0") == found("where=rows=11") == []
    assert found("where=gap=NaN") == []
    assert found("where=rows=10.0") == [(digits, {"rows": 10})]
    world.govern("erase", digits, {"confirm": digits})
    assert found("where=licence=MIT") == []
    for query, reason in (
        ("where=accuracy", "is not a condition"),
        ("where=" + "%20" * 10_000, "is not a condition"),  # in hours, if the pattern backtracks
        ("where=a>b", "needs a number"),
        ("where=a>nan", "needs a number"),
        ("sort=a:b", "sort is"),
    ):
        with pytest.raises(Invalid, match=reason):
            found(query)


@pytest.mark.parametrize(
    ("image", "gpus", "wheel", "cuda"),
    [
        ("uv:torch", 1, "gpytorch-1.14-py3-none-any.whl", "13"),
        ("uv:torch", 1, "torch-2.13.0+cu126-py3-none-any.whl", None),
        ("uv:torch", 0, "gpytorch-1.14-py3-none-any.whl", None),
        ("uv:sklearn", 1, "gpytorch-1.14-py3-none-any.whl", None),
    ],
)
def test_the_runner_learns_whether_a_job_needs_turing(
    world: World, image: str, gpus: int, wheel: str, cuda: str | None
) -> None:
    packages = world.dataset({wheel: b"1"}).id
    model = world.model(world.dataset().id, image=image, gpus=gpus, inputs={PACKAGES: packages})
    world.deliver()
    (job,) = world.rows(sa.select(jobs.c.id).where(jobs.c.asset == model.id))
    assert world.runner.queue[job.id, 1].requires.get("cuda") == cuda


def test_one_dataset_can_supply_several_channels_from_its_folders(world: World) -> None:
    dataset = world.dataset({"train/a.csv": b"1", "validation/b.csv": b"22"}).id
    model = world.model(None, inputs={"train": dataset, "validation": dataset})
    assert files_in(world, model.id) == {"train/a.csv": 1, "validation/b.csv": 2}

"""Whose code a job runs. The registry, a trial and a repetition must agree."""

from dataclasses import replace

import pytest

from harness.worlds.manual_job import ManualJob
from harness.worlds.world import ALICE, CAROL, rebuilt
from harness.worlds.world_server import serving
from polyshare.core.domain.job import PERSONAL_USER
from polyshare.registry.catalogue.assets import get_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.jobs.trust import trust_in
from polyshare.runner.local.job import LocalJob

ME = replace(ALICE, subject=PERSONAL_USER)
COLLEAGUE = replace(ALICE, subject="colleague")
CODE = {"train.py": b"print()"}


class Registry:
    """The personal registry of ME, with a public dataset."""

    def __init__(self, server, folder):
        self.server, self.world, self.folder = server, server.world, folder
        server.use(settings=replace(self.world.ports.settings, personal_user=PERSONAL_USER))
        self.dataset = self.world.dataset(caller=COLLEAGUE, visibility="public").id

    def train(self, caller=ME, **more):
        model = self.world.model(self.dataset, caller, **more).id
        self.world.settle()
        return model

    def copy(self, model, caller=ME):
        return self.world.post("register_model", "/", {"like": model}, caller).id

    def trust(self, asset):
        with self.world.catalogue.reading() as connection:
            return trust_in(connection, get_asset(connection, asset), PERSONAL_USER)

    def runs(self, model):
        """Whether the model's training runs without namespaces, in the registry and as a repetition."""
        with self.server.client(ME) as client:
            job = LocalJob(client, self.folder / model, allow_revoked=False)
            job.note_code_of(client.document(model))
        assert job._is_trusted == bool(self.trust(model))
        return job._is_trusted

    def forget_origins(self):
        """Release 0.7.0 recorded none."""
        with self.world.catalogue.transaction() as connection:
            for row in connection.execute(assets.select().where(assets.c.request.is_not(None))).all():
                request = {name: value for name, value in (row.request or {}).items() if name != "origin"}
                connection.execute(assets.update().where(assets.c.id == row.id).values(request=request or None))


@pytest.fixture
def registry(tmp_path):
    with serving(tmp_path) as server:
        yield Registry(server, tmp_path)


FATES = {
    "stays": lambda world, model, owner: None,
    "erased": lambda world, model, owner: world.govern("erase", model, {"confirm": model}, owner),
    "hidden": lambda world, model, owner: world.govern("visibility", model, {"visibility": "private"}, owner),
}


@pytest.mark.parametrize("is_recorded", [True, False])
@pytest.mark.parametrize("fate", FATES.values(), ids=FATES)
@pytest.mark.parametrize(("author", "copier"), [(COLLEAGUE, ME), (ME, COLLEAGUE)])
def test_source_keeps_its_author_through_all_copies(registry, author, copier, fate, is_recorded):
    original = registry.train(author, source=CODE)
    copy = registry.train(copier, source=CODE)
    if not is_recorded:
        registry.forget_origins()
    fate(registry.world, original, author)
    registry.world.settle()
    mine = [registry.copy(copy), registry.train(source=CODE), *([copy] if copier is ME else [])]
    assert {registry.runs(model) for model in mine} == {author is ME}


def test_origin_survives_a_rebuild_and_names_nothing(registry):
    original = registry.train(CAROL, source=CODE, visibility="public")
    copy = registry.copy(original)
    registry.world.govern("erase", original, {"confirm": original}, CAROL)
    rebuilt(registry.world)
    assert not registry.trust(copy)
    document = repr(registry.world.get("fetch_asset", f"/{copy}", COLLEAGUE))
    assert [name for name in (original, CAROL.subject) if name in document] == []


def test_unreadable_model_with_the_same_source_has_no_effect(registry):
    registry.train(COLLEAGUE, source=CODE, visibility="private")
    assert registry.runs(registry.train(source=CODE))


@pytest.mark.parametrize("is_recorded", [True, False])
@pytest.mark.parametrize("role", ["base", "python-packages"])
def test_other_peoples_code_is_passed_on_by_the_models_that_it_made(registry, role, is_recorded):
    theirs = {
        "base": registry.train(COLLEAGUE),
        "python-packages": registry.world.dataset({"a-1-py3-none-any.whl": b"a"}, COLLEAGUE).id,
    }
    first = registry.train(source=CODE, inputs={role: theirs[role]})
    second = registry.train(source=CODE, inputs={"base": first})
    third = registry.train(source=CODE, inputs={"base": second})
    if not is_recorded:
        registry.forget_origins()
    assert [registry.runs(model) for model in (first, second, third)] == [False] * 3
    assert registry.runs(registry.train(source=CODE))


def test_translation_and_continuation_of_a_copy_are_other_peoples_code(registry):
    original = registry.train(COLLEAGUE, source=CODE)
    copy = registry.world.model(registry.dataset, ME, source=CODE, translate=False).id
    ManualJob(registry.world).complete({"m": b"1"}, {"saved/checkpoints/step": b"1"}, metadata={"framework": "sklearn"})
    resumed = registry.train(source={"train.py": b"pass"}, resume=copy)
    registry.world.govern("erase", original, {"confirm": original}, COLLEAGUE)
    assert not registry.runs(resumed)
    assert not registry.trust(registry.world.post("translate", "/", {"model": copy}, ME).id)


def test_job_looks_for_code_in_an_imported_model(registry):
    imported = registry.world.imported({"model.pkl": b"a"}, ME).id
    assert registry.trust(registry.train(inputs={"base": imported}))["imported"] == "base"

"""A request for a translation or an evaluation joins an equal one that is not yet acknowledged."""

import pytest
import sqlalchemy as sa

from harness.worlds.scored_models import add_model, add_rows
from harness.worlds.world import ALICE, BOB, CAROL
from polyshare.core.domain.assets import Caller, Kind, Role
from polyshare.errors import Unavailable
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.registration import declare


def begin(world, function, body, caller):
    """Stop a request after its declaration."""

    def stop(*_):
        raise Unavailable("stopped")

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(declare, "progress", stop)
        with pytest.raises(Unavailable):
            world.post(function, "/", body, caller)


def ids_of(world, kind):
    return [row.id for row in world.rows(sa.select(assets).where(assets.c.kind == kind))]


@pytest.mark.parametrize("second", [ALICE, BOB])
def test_two_requests_get_one_translation(world, second):
    body = {"model": world.imported(metadata={"framework": "onnx"}).id}
    begin(world, "translate", body, ALICE)
    translation = world.post("translate", "/", body, second)
    assert ids_of(world, Kind.TRANSLATION) == [translation.id]


@pytest.mark.parametrize("second", [ALICE, BOB])
def test_two_requests_get_one_evaluation(world, second):
    body = {"model": add_model(world).id, "dataset": add_rows(world).id}
    begin(world, "evaluate", body, ALICE)
    evaluation = world.post("evaluate", "/", body, second)
    assert ids_of(world, Kind.EVALUATION) == [evaluation.id]


def test_a_partner_does_not_get_the_translation_of_another(world):
    model = world.imported(metadata={"framework": "onnx"})
    for partner in ("other", "third"):
        world.govern("share", model.id, {"organisation": partner})
    begin(world, "translate", {"model": model.id}, CAROL)
    (of_other,) = ids_of(world, Kind.TRANSLATION)
    of_third = world.post("translate", "/", {"model": model.id}, Caller("tom", {"third": Role.PUBLISHER}))
    assert of_third.id != of_other

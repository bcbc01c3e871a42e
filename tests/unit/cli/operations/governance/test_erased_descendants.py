"""The tests of registry/operations/governance/test_erased_descendants.py on the command line."""

import pytest

from harness.worlds.scored_models import add_rows, evaluate
from harness.worlds.world import BOB
from polyshare.cli import main
from polyshare.registry.catalogue.tables import assets


def erased(world, *made):
    return [world.row(assets, one.id).erased is not None for one in made]


@pytest.mark.parametrize("has_colleagues_model", [False, True])
def test_command_shows_the_losses_first_and_fails_if_something_remains(late, capsys, has_colleagues_model):
    evaluation = evaluate(late.world, late.versions[1], add_rows(late.world))
    if has_colleagues_model:
        late.world.imported(caller=BOB, trained_on=[late.dataset.id])
    command = ["erase", "acme/parcels@1", "--descendants"]
    assert main([*command, "--dry-run"]) == 0
    shown = capsys.readouterr().out
    assert "2 imported models, 2 translations, 1 evaluation" in shown
    assert ("1 will remain" in shown) == has_colleagues_model
    assert not any(erased(late.world, late.dataset, evaluation))
    assert main([*command, "--yes", late.dataset.id]) == int(has_colleagues_model)
    assert all(erased(late.world, late.dataset, evaluation, *late.versions.values()))

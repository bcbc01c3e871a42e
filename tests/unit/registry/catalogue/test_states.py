"""Assets and jobs are typed rows, and their states change only in the allowed order."""

from __future__ import annotations

import msgspec
import pytest
import sqlalchemy as sa

from harness.worlds.world import World
from polyshare.core.domain.assets import State
from polyshare.registry.catalogue import tables
from polyshare.registry.catalogue.asset_transitions import move_asset
from polyshare.registry.catalogue.assets import Asset, get_asset
from polyshare.registry.catalogue.jobs import JobRow, JobState, get_job, move_job


@pytest.mark.parametrize(("table", "kind"), [(tables.assets, Asset), (tables.jobs, JobRow)])
def test_row_types_match_the_table_columns(table: sa.Table, kind: type[msgspec.Struct]) -> None:
    assert {field.name for field in msgspec.structs.fields(kind)} == {column.name for column in table.columns}


def test_states_never_move_backwards() -> None:
    world = World()
    dataset = world.dataset()
    model = world.model(dataset.id, translate=False)
    world.settle()
    (job,) = world.rows(sa.select(tables.jobs.c.id))
    with world.catalogue.transaction() as connection:
        for state in State:
            assert not move_asset(connection, dataset.id, state, reason="no"), state
            assert not move_asset(connection, model.id, state), state
        for state in JobState:
            assert not move_job(connection, job.id, state), state
        assert get_asset(connection, dataset.id).reason is None
        assert get_asset(connection, model.id).state is State.TRAINED
        assert get_job(connection, job.id).state is JobState.DONE

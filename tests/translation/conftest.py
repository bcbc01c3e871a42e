from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.translation.programs.trainings import Trainings
from tests.translation.tables.residents import Residents


@pytest.fixture(scope="package")
def residents(slow: None) -> Iterator[Residents]:
    """The programs of trainers, translators and the gate, which the tests of this folder share."""
    with Residents() as started:
        yield started


@pytest.fixture(scope="package")
def trainings(residents: Residents) -> Iterator[Trainings]:
    with Trainings(residents) as started:
        yield started

"""Any ordinary table is trained, translated and predicted. `make test-tables` runs 2,000 cases."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.translation.tables import all_estimators, cases
from tests.translation.tables.journey import travel

pytestmark = pytest.mark.slow

# A trainer's first seeds give one table for each of its estimators.
EACH_ESTIMATOR = [
    pytest.param(trainer, range(len(estimators)), id=trainer, marks=pytest.mark.exhaustive)
    for trainer, estimators in cases.ESTIMATORS.items()
]
EVERY_THIRD_ESTIMATOR = pytest.param("sklearn", range(0, len(cases.ESTIMATORS["sklearn"]), 3), id="a third of sklearn")
ONCE_WRONG_OR_MISSING = [
    "CalibratedClassifierCV", "CategoricalNB", "DummyClassifier", "DummyRegressor", "EllipticEnvelope", "KernelRidge",
    "LinearDiscriminantAnalysis", "NearestCentroid", "NuSVC", "OneClassSVM", "OneVsOneClassifier",
    "OutputCodeClassifier", "SelfTrainingClassifier",
]  # fmt: skip
REFUSED = {
    "GaussianProcessClassifier", "LabelPropagation", "LabelSpreading", "RadiusNeighborsClassifier",
    "RadiusNeighborsRegressor",
}  # fmt: skip


@pytest.mark.parametrize(("trainer", "seeds"), [EVERY_THIRD_ESTIMATOR, *EACH_ESTIMATOR])
def test_generated_tables_go_the_whole_way(trainer, seeds, residents, tmp_path_factory) -> None:
    outcomes = [travel(cases.generate(trainer, seed), residents, tmp_path_factory.mktemp("case")) for seed in seeds]
    assert {seed: one.detail for seed, one in zip(seeds, outcomes, strict=True) if one.kind == "fault"} == {}
    refusals = Counter(one.detail for one in outcomes if one.kind == "refused")
    assert refusals.total() <= len(outcomes) // 10, refusals


def test_some_estimators_of_sklearn_agree_or_are_refused_by_name(residents) -> None:
    found = all_estimators.outcomes(residents, [*ONCE_WRONG_OR_MISSING, "GaussianProcessClassifier"])
    assert found.pop("GaussianProcessClassifier").kind == "refused"
    assert {name: one for name, one in found.items() if one.kind != "agrees"} == {}


@pytest.mark.exhaustive
def test_all_estimators_of_sklearn_agree_or_are_refused_by_name(residents) -> None:
    found = all_estimators.outcomes(residents, [])
    assert {name: one.detail for name, one in found.items() if one.kind == "fault"} == {}
    assert {name for name, one in found.items() if one.kind == "refused"} == REFUSED
    assert len(found) == 104, "update the share in docs/translation.md"

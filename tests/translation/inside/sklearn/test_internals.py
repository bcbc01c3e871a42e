import numpy as np
import pytest
import sklearn
from sklearn.svm import SVC

from polyshare.toolkit.programs import sklearn_internals


def test_locked_version_is_the_checked_one():
    assert sklearn.__version__.startswith(f"{sklearn_internals.CHECKED_VERSION}.")


def test_missing_private_name_is_reported_with_both_versions():
    svc = SVC(gamma="auto").fit(np.eye(4), [0, 0, 1, 1])
    assert sklearn_internals.gamma(svc) == 0.25
    del svc._gamma
    with pytest.raises(LookupError, match=r"SVC has no _gamma in scikit-learn 1\.\d+\.\d+: train it with version 1\."):
        sklearn_internals.gamma(svc)

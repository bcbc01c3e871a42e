"""The versions in a pickle are read without running it. tests/e2e/test_old_pickles.py has real models."""

from __future__ import annotations

import bz2
import gzip
import io
import lzma
import pickle
import zlib
from collections.abc import Callable

import pytest

from polyshare.toolkit.pickles import versions


@pytest.mark.parametrize("protocol", [2, 5])
@pytest.mark.parametrize("compress", [bytes, zlib.compress, gzip.compress, bz2.compress, lzma.compress])
def test_the_version_is_found_after_large_arrays(compress: Callable[[bytes], bytes], protocol: int) -> None:
    data = compress(pickle.dumps({"weights": bytes(1_500_000), "_sklearn_version": "1.4.1.post1"}, protocol))
    assert versions.saved_with(io.BytesIO(data)) == {"scikit-learn": "1.4.1.post1"}
    assert versions.saved_with(io.BytesIO(data[:40])) == {}


def test_a_version_across_two_chunks_is_whole() -> None:
    for before in range(16, 25):
        data = b"\x80".ljust(1024 * 1024 - before) + b"_sklearn_version\x94\x8c\x061.10.2\x94"
        assert versions.saved_with(io.BytesIO(data)) == {"scikit-learn": "1.10.2"}


def test_a_pickle_cannot_choose_other_packages() -> None:
    data = pickle.dumps({"_sklearn_version": "1.5.2\nother-package"})
    assert versions.requirements(versions.saved_with(io.BytesIO(data))) == ["scikit-learn==1.5.2"]


def test_imbalanced_learn_is_required_beside_the_saved_versions() -> None:
    saved = versions.saved_with(io.BytesIO(pickle.dumps({"imblearn.pipeline": 0, "_sklearn_version": "1.9.1"})))
    assert versions.lacking(saved, {"scikit-learn": "1.9.1"}) == ["imbalanced-learn"]
    assert versions.requirements(saved) == ["scikit-learn==1.9.1", "imbalanced-learn"]

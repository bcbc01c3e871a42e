"""Keras models with layers for texts and categories give their programs' own answers for raw rows."""

from __future__ import annotations

import json

import numpy as np
import pytest

from harness.translation import own_answers, workshop
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.exhaustive  # a minute, mostly for three imports of TensorFlow


@pytest.fixture(scope="module")
def trained(slow, tmp_path_factory):
    folder = tmp_path_factory.mktemp("programs")
    workshop.run("uv:translator-tensorflow", "-P", "-m", "harness.translation.keras_programs", str(folder))
    return folder


@pytest.mark.parametrize("name", ["text_options", "text_sequential", "feature_space", "lookups"])
def test_translation_gives_the_answers_of_the_program(name, trained, residents, tmp_path):
    folder = trained / name
    rows = {name: np.array(values) for name, values in json.loads((folder / "rows.json").read_text()).items()}
    made = residents.translate(folder / "model", None, tmp_path / "work")
    document = own_answers.check(made, folder, rows.get("text", rows))
    assert document.inputs.answered["random"].both >= 1000


@pytest.mark.parametrize(
    ("name", "cause"),
    [
        ("hashed_feature", r"\(Hashing\) hashes raw values.*integer_categorical$"),
        ("custom_standardisation", r"\(TextVectorization\) has a custom standardize function"),
    ],
)
def test_refusal_names_its_cause(name, cause, trained, residents, tmp_path):
    with pytest.raises(TranslationFailed, match=cause):
        residents.translate(trained / name / "model", None, tmp_path / "work")

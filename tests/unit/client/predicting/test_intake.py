"""The tests of toolkit/inference/test_intake.py that need the client."""

import numpy as np
import pandas as pd
import pytest

from harness.predictions import models
from harness.predictions.doors import Doors
from polyshare.toolkit.inference import Refused


@pytest.fixture
def opened(tmp_path):
    return lambda kind: Doors(kind(tmp_path).folder).predictor


def test_floats_in_the_shape_of_the_input_get_a_notice(opened):
    (notice,) = opened(models.Picture).predict(np.zeros((1, 3, 5, 6), np.float32)).notices
    assert "must be preprocessed already" in notice


def test_a_missing_first_text_is_a_row(opened):
    answers = opened(models.Text).predict(pd.Series([None, "a film"], [8, 9]))
    assert list(answers.to_pandas().index) == [8, 9]
    assert "warning: the table, row 1 has no text" in answers.notices


def test_empty_rows_of_texts_are_answered_or_named(opened):
    model = opened(models.Text)
    assert len(model.predict_file("a.csv", b"id,text\n1,fine\n,\n3,dull\n")) == 3
    answers = model.predict_file("a.txt", b"fine\n\ndull\n\n")
    assert (len(answers), answers.notices[0]) == (2, "left out: 1 empty row in a.txt, line 2")


def test_stated_column_counts_like_one_with_a_usual_name(opened):
    model = opened(models.Text)
    found = model.predict({"body": "a film", "replies": [{"text": "dull"}]}, {"text": "body"})
    assert found.records() == model.predict("a film").records()


def test_tabs_win_over_the_commas_of_texts(opened):
    model, pair = opened(models.Pair), ("a film?", "fine, 10,10,10 dull.")
    assert model.predict_file("body.tsv", "\t".join(pair).encode()).records() == model.predict([pair]).records()


def test_a_file_and_its_name_are_told_apart(opened, tmp_path, monkeypatch):
    model = opened(models.Text)
    monkeypatch.chdir(tmp_path)
    (tmp_path / "reviews").write_text("a film\nfine\n")
    with pytest.raises(Refused, match=r"pass Path\('reviews'\) for the file, or \['reviews'\] for the text"):
        model.predict("reviews", paths=True)
    assert len(model.predict("reviews")) == len(model.predict(["reviews"], paths=True)) == 1

"""XGBoost 3 saved these files of one model, whose columns are a town, a number and the number of a line."""

import pytest

from harness.paths import VECTORS
from polyshare.runner.jobs.row_search import ubjson
from polyshare.runner.jobs.row_search.xgboost_file import categories_in

FOLDER = VECTORS / "xgboost"


@pytest.mark.parametrize("name", ["categories.json", "categories.ubj", "pickled-handle.ubj"])
def test_each_form_gives_the_categories(name):
    assert list(categories_in((FOLDER / name).read_bytes())) == ["Graz", "Linz", 9, 700]


def test_a_file_that_is_cut_short_is_refused():
    whole = (FOLDER / "categories.ubj").read_bytes()
    for length in range(0, len(whole), 7):
        with pytest.raises(ValueError, match="cut short"):
            ubjson.decode(whole[:length])

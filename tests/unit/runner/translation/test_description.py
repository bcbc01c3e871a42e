"""Nothing in a description or beside a model vanishes without a word."""

import json
from argparse import Namespace

import jsonschema
import numpy as np
import pytest

from harness.paths import ROOT
from polyshare.core.domain.channels import channel_files
from polyshare.runner.translation import description
from polyshare.toolkit.pickles import left_out


@pytest.mark.parametrize(
    ("stated", "words"),
    [
        ({"step": []}, 'unknown field "step" is ignored (did you mean "steps"?)'),
        ({"inputs": [{"shapes": [1]}]}, 'did you mean "shape"'),
        ({"series": {"time": "at", "groups": "pump"}}, 'did you mean "group"'),
        ({"problems": 1}, 'unknown field "problems"'),
        ({"labels": {"0": "cat"}}, '"labels" may have no effect'),
    ],
)
def test_ignored_field_gets_a_warning(stated, words):
    (warning,) = description.parse(stated).warnings
    assert words in warning


def test_published_schema_is_that_of_the_parser():
    schema = json.loads((ROOT / "docs/signature.schema.json").read_text())
    assert schema == json.loads(json.dumps(description.schema())), "run make generate"
    stated = {"class": "Net", "columns": ["a", {"name": "b"}], "steps": [{"mean": [1, 2], "std": [1, 1]}]}
    jsonschema.validate(stated, schema)
    assert description.parse(stated).warnings == []
    with pytest.raises(jsonschema.ValidationError):
        jsonschema.validate({"steps": [{"means": [1]}]}, schema)


@pytest.mark.parametrize(
    ("beside", "named"),
    [
        ({"threshold": 0.2, "score_cutoff": 0.1, "k": 3}, ["[threshold]", "[score_cutoff]", "[k]"]),
        ({"feature_means": np.ones(2), "y_max": 7.5}, ["[feature_means]", "[y_max]"]),
        ({"config": {"lr": 0.1, "threshold": 0.3}, "s": Namespace(lr=1, std=2)}, ["[config][threshold]", "[s][std]"]),
        ({"classes": ["jug", "cup"]}, ["[classes]"]),
        ({"classes": np.array(["cup", "jug"]), "class_to_idx": {"cup": 0, "jug": 1}}, []),
        ({"epoch": 3, "best_acc1": 0.9, "a": {"param_groups": []}, "cv_mean": 0.8, "arch": "mlp", "ema": None}, []),
        ({"features": ["heat"], "hidden_size": 8, "metrics": {"mean": 1}, "lr_schedulers": [{"gamma": 1}]}, []),
    ],
)
def test_items_beside_a_model_are_named_unless_they_are_bookkeeping(beside, named):
    assert list(left_out.items("", {"model": object(), **beside}, [("model",)], [["cup", "jug"]])) == named


@pytest.mark.parametrize(("beside", "path"), [("polyshare-observed/models.json", "model/a.pkl"), ("README", "a.pkl")])
def test_folder_named_model_keeps_the_description_beside_it(beside, path):
    assert next(channel_files("model", ["model/a.pkl", beside], str))[1] == path

"""The work of a conversion, and the nodes that ONNX Runtime must plan, don't grow with the square of the columns."""

import inspect
import sys

import numpy as np
import onnx
import pandas as pd
from onnx.reference import ReferenceEvaluator
from sklearn.compose import make_column_transformer
from sklearn.impute import SimpleImputer
from sklearn.linear_model import Ridge
from sklearn.pipeline import make_pipeline
from sklearn.preprocessing import OneHotEncoder

from polyshare.toolkit.programs.translators.sklearn import estimator_to_onnx


def converted(step, frame):
    model = make_pipeline(make_column_transformer((step, list(frame))), Ridge()).fit(frame, np.arange(len(frame)))
    options = {"dtype": None, "stated": {}}
    data, _ = estimator_to_onnx.converted(
        model, options, {"translator": "sklearn", "loaded_by": "", **estimator_to_onnx.ABOUT}
    )
    return model, onnx.load_from_string(data)


def assert_agrees(model, graph, frame):
    (answers,) = ReferenceEvaluator(graph).run(None, {name: frame[[name]].to_numpy() for name in frame})
    np.testing.assert_allclose(answers.ravel(), model.predict(frame))


def test_imputer_needs_no_more_nodes_for_more_columns():
    random, counts = np.random.default_rng(0), set()
    for width in (3, 300):
        frame = pd.DataFrame(random.normal(size=(20, width))).add_prefix("c")
        frame = frame.mask(np.eye(20, width, dtype=bool))
        model, graph = converted(SimpleImputer(), frame)
        assert_agrees(model, graph, frame)
        counts.add(len(graph.graph.node))
    assert len(counts) == 1


def test_encoder_is_not_called_for_each_column():
    frame = pd.DataFrame({f"c{at}": np.arange(20) % (2 + at % 5) for at in range(40)})
    transform = inspect.unwrap(OneHotEncoder.transform).__code__
    calls = []

    def count(call, event, _):
        if event == "call" and call.f_code is transform:
            calls.append(event)

    sys.setprofile(count)
    try:
        model, graph = converted(OneHotEncoder(handle_unknown="ignore"), frame)
    finally:
        sys.setprofile(None)
    assert 0 < len(calls) < 10
    assert_agrees(model, graph, frame)
    assert_agrees(model, graph, frame + 2)  # with unknown values

"""Each door advises a parameter in its own spelling, and obeys that advice."""

import json

import pandas as pd
import pytest
from hypothesis import given
from hypothesis import strategies as st

import polyshare
from harness.worlds.served_model import REF, ROWS, call
from polyshare.client import Client
from polyshare.client.calls.plain_values import parameter_texts
from polyshare.client.serving.model import _as_keyword
from polyshare.toolkit.data.report import as_typed, respelled

UNSURE = ROWS[0] | {"shipped": "03/04/2024"}
PLAIN = ROWS[0] | {"shipped": "2024-04-03"}


def as_pair(name, value):
    return f"<{name}:{value}>"


@pytest.mark.parametrize(
    ("message", "wanted"),
    [
        ("Choose with --param dates=dmy or dates=mdy", "Choose with <dates:dmy> or <dates:mdy>"),
        ("read (--param dates=dmy); first in column 'a b=c'", "read (<dates:dmy>); first in column 'a b=c'"),
        ("x=1 with --param missing=WORD. Also drop='a b'", "x=1 with <missing:WORD>. Also <drop:a b>"),
        ('use --param drop="a b=c" or texts="it\'s"', "use <drop:a b=c> or <texts:it's>"),
        ("use --param missing=inf,-inf; skip=N skips", "use <missing:inf,-inf>; <skip:N> skips"),
        ("no advice: a=b", "no advice: a=b"),
    ],
)
def test_only_the_advice_is_respelled(message, wanted):
    assert respelled(message, as_pair) == wanted


@given(st.text(min_size=1).filter(lambda name: name[-1] not in ".,"))
def test_any_name_survives(name):
    assert respelled(f"with --param numbers={as_typed(name)}. Or", as_pair) == f"with <numbers:{name}>. Or"


def test_python_has_keyword_arguments(late):
    model = polyshare.load(REF)
    with pytest.raises(polyshare.Invalid, match='with dates="dmy" or dates="mdy"'):
        model.predict(UNSURE)
    assert Client().predict(REF, UNSURE, dates="dmy").records() == model.predict(PLAIN).records()


def test_python_has_its_own_truth_values():
    assert respelled("pass --param prepared=true", _as_keyword) == "pass prepared=True"
    assert parameter_texts({"prepared": True}) == {"prepared": "true"}


def test_http_has_the_query(late):
    model = polyshare.load(REF)
    assert "with ?dates=dmy or ?dates=mdy" in call(model, "/predict", json=UNSURE).json()["detail"]
    assert call(model, "/predict?dates=dmy", json=UNSURE).json() == call(model, "/predict", json=PLAIN).json()


def test_open_inference_has_the_query_and_the_parameters_of_its_body(late):
    model = polyshare.load(REF)

    def infer(row, query="", **more):
        inputs = [{"name": name, "datatype": "BYTES", "shape": [1], "data": [str(cell)]} for name, cell in row.items()]
        return call(model, f"/v2/models/late/infer{query}", content=json.dumps({"inputs": inputs, **more})).json()

    assert "with ?dates=dmy or ?dates=mdy" in infer(UNSURE)["error"]
    assert infer(UNSURE, "?dates=dmy")["outputs"] == infer(PLAIN)["outputs"]
    assert infer(UNSURE, parameters={"dates": "dmy", "priority": 1})["outputs"] == infer(PLAIN)["outputs"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # MLflow's own
def test_mlflow_has_params(late):
    import mlflow.pyfunc

    model = mlflow.pyfunc.load_model("polyshare:/acme/late@1")
    with pytest.raises(polyshare.Invalid, match=r'with params=\{"dates": "dmy"\} or'):
        model.predict(pd.DataFrame([UNSURE]))
    found = model.predict(pd.DataFrame([UNSURE]), params={"dates": "dmy"})
    assert found["probabilities"][0].tolist() == model.predict(pd.DataFrame([PLAIN]))["probabilities"][0].tolist()

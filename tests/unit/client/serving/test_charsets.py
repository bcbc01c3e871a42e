"""Each door of a model takes a character set, and refuses other bytes than Unicode without one."""

import base64
import json

import pandas as pd
import pytest

import polyshare
from harness.worlds.served_model import REF, call

ROWS = [{"town": "Köln", "shipped": "2024-02-02", "weight": 27.5, "price": 3616}]
CSV = pd.DataFrame(ROWS).to_csv(index=False)
JSON = json.dumps(ROWS, ensure_ascii=False)
EVENT = {"specversion": "1.0", "id": "1", "source": "scale", "type": "weighed"}
STRUCTURED = {"content-type": "application/cloudevents+json"}


@pytest.fixture
def model(late):
    return polyshare.load(REF)


@pytest.fixture
def file(tmp_path):
    (tmp_path / "rows.csv").write_text(CSV, "cp1252")
    return tmp_path / "rows.csv"


def test_python(model, file):
    with pytest.raises(polyshare.Invalid, match=r'rows.csv, line \d is not UTF-8.*use charset="cp1252" in'):
        model.predict(file)
    assert model.predict(file, charset="cp1252").records() == model.predict(ROWS).records()


@pytest.mark.parametrize(("media_type", "body"), [("text/csv", CSV), ("application/json", JSON)], ids=["csv", "json"])
@pytest.mark.parametrize(
    "headers", [{}, {f"ce-{name}": value for name, value in EVENT.items()}], ids=["plain", "event"]
)
def test_http(model, media_type, body, headers):
    def send(query="", parameter=""):
        sent = headers | {"content-type": media_type + parameter}
        return call(model, f"/predict{query}", content=body.encode("cp1252"), headers=sent).json()

    wanted = call(model, "/predict", json=ROWS).json()
    assert "is not UTF-8" in send()["detail"]
    assert "use ?charset=cp1252 in" in send()["detail"]
    assert send("?charset=cp1252") == wanted
    assert send(parameter='; Charset="Windows-1252"') == wanted
    assert send("?charset=cp1252", "; charset=utf-8") == wanted
    assert "not 'zlib'" in send(parameter="; charset=zlib")["detail"]


@pytest.mark.parametrize("data", [{"data": CSV}, {"data_base64": base64.b64encode(CSV.encode("cp1252")).decode()}])
def test_text_of_a_structured_event_is_decoded_once(model, data):
    event = EVENT | {"datacontenttype": "text/csv; charset=windows-1252"} | data
    answer = call(model, "/predict", content=json.dumps(event), headers=STRUCTURED).json()
    assert answer["data"] == call(model, "/predict", json=ROWS).json()


def test_binary_texts_of_open_inference(model):
    def infer(saved_as, **parameters):
        towns = [row["town"].encode(saved_as) for row in ROWS]
        binary = b"".join(len(town).to_bytes(4, "little") + town for town in towns)
        inputs = [{"name": name, "datatype": "BYTES", "shape": [len(ROWS)]} for name in ROWS[0]]
        inputs[0]["parameters"] = {"binary_data_size": len(binary)}
        for column in inputs[1:]:
            column["data"] = [str(row[column["name"]]) for row in ROWS]
        head = json.dumps({"inputs": inputs, "parameters": parameters}).encode()
        headers = {"inference-header-content-length": str(len(head))}
        return call(model, "/v2/models/late/infer", content=head + binary, headers=headers).json()

    assert "use ?charset=cp1252 in" in infer("cp1252")["error"]
    assert infer("cp1252", charset="cp1252")["outputs"] == infer("utf-8")["outputs"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore")  # MLflow's own
def test_mlflow(late, file):
    import mlflow.pyfunc

    model = mlflow.pyfunc.load_model("polyshare:/acme/late@1")
    with pytest.raises(polyshare.Invalid, match=r'use params=\{"charset": "cp1252"\} in'):
        model.predict(file)
    found = model.predict(file, params={"charset": "cp1252"})
    assert found["probabilities"].tolist() == model.predict(ROWS)["probabilities"].tolist()

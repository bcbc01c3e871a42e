"""A report mentions pickles, without any effect on its verdict."""

import io
import pickle
import zipfile
import zlib

from polyshare.core.domain.assets import Kind

PICKLE = pickle.dumps({"weights": [1, 2]})


def archive(member):
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w") as opened:
        opened.writestr(member, PICKLE)
    return data.getvalue()


def test_pickles_are_found_by_name_or_content(world):
    pickles = {"a.joblib": b"?", "b.sav": PICKLE, "c": zlib.compress(PICKLE), "d.bin": archive("archive/data.pkl")}
    others = {"e.skops": archive("schema.json"), "f.csv": b"x,y\n1,2\n", "g": b""}
    model = world.add(Kind.IMPORTED_MODEL, "saved", pickles | others)
    report = world.verify(world.fetch(model))
    assert (report.summary, report.exit_code, report.pickles) == ("VERIFIED", 0, tuple(pickles))
    assert "can run code" in report.notice
    assert report.notice.endswith(f"polyshare translate {model.id}")
    assert report.to_json()["notice"] in report._repr_html_().replace("&#x27;", "'").replace("&#39;", "'")


def test_only_models_have_an_onnx_form_and_only_pickles_a_notice(world):
    notice = world.verify(world.fetch(world.add(Kind.DATASET, "frames", {"rows.pkl": PICKLE}))).notice
    assert notice.endswith("does not examine: rows.pkl.")
    assert world.verify(world.fetch(world.model)).notice == ""

"""What the readers of a public model learn of its private data, and how its owner recalls it."""

import msgspec
import pytest
import yaml

from harness.samples.parcels import HEADER, changed, parcels, text, write
from harness.translation.workshop import run
from polyshare import Client
from polyshare.client.integrations.filesystem import FileSystem
from polyshare.errors import Conflict, NotFound

pytestmark = pytest.mark.slow

SECRET = "Zyxwell"
STRICT = """
import joblib, pandas, sys
from sklearn import compose, linear_model, pipeline, preprocessing
rows = pandas.read_csv(sys.argv[1])
columns = compose.make_column_transformer((preprocessing.OneHotEncoder(), ["town"]), remainder="passthrough")
model = pipeline.make_pipeline(columns, linear_model.LogisticRegression())
joblib.dump(model.fit(rows[["town", "weight"]], rows["late"]), sys.argv[2])
"""


def revealing(stack, folder, *assets):
    """The files and answers in which an anonymous caller finds the secret."""
    with stack.client() as owner, Client(url=owner.profile.url) as anybody:
        for asset in assets:
            status = anybody.status(asset)
            for part in ["main"] * (status.state != "failed") + ["report"] * status.report:
                anybody.fetch(asset, folder / asset / part, part=part)
            (folder / asset / "status").write_bytes(msgspec.json.encode(status))
    return [path.name for path in folder.rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]


def test_text_of_a_single_row_stays_private_and_a_recall_reaches_every_door(stack, tmp_path):
    rows = changed(parcels(), "town", f"care of {SECRET}", {7})
    rows = [[f"{SECRET} {at}", *row] for at, row in enumerate(rows)]
    data = write(tmp_path / "data", {"a.csv": text(rows, ["customer", *HEADER])})
    dataset = stack.json("dataset", "add", str(data), "--visibility", "private")["id"]
    training = "--dataset", dataset, "--image", "uv:sklearn", "--name", "2024", "--visibility", "public", "--follow"
    model = stack.json("model", "add", *training)["id"]
    translation = stack.json("translate", model, "--wait")["id"]
    assert revealing(stack, tmp_path / "seen", model, translation) == []
    assert yaml.safe_load(stack.polyshare("show", model, "--kserve").stdout)["metadata"]["name"] == "model-2024"

    stack.polyshare("visibility", model, "private")
    again = stack.json("model", "add", "--like", model, "--name", "again", "--no-translate", "--follow")
    assert again["visibility"] == "private"
    with stack.client() as owner:
        with Client(owner.profile, token=owner.create_token("other").token) as other, pytest.raises(NotFound):
            other.status(translation)
        assert "local/again@1" in stack.polyshare("revoke", dataset, "--dry-run").stdout
        stack.polyshare("revoke", dataset, "--reason", "poisoned", "--descendants")
        with pytest.raises(Conflict, match="poisoned"):
            FileSystem(owner).cat(f"{translation}/model.onnx")
    command = "run", translation, "--input", str(data / "a.csv")
    for refused in (command, ("show", model, "--kserve")):
        assert "poisoned" in stack.polyshare(*refused, expect=1).stderr
    stack.polyshare(*command, "--allow-revoked")


def test_example_stays_private_when_the_model_quotes_it_in_an_error(stack, tmp_path):
    write(tmp_path, {"a.csv": text(parcels()), "example.csv": text(changed(parcels(seed=1), "town", SECRET, {3}))})
    run("uv:sklearn", "-c", STRICT, str(tmp_path / "a.csv"), str(tmp_path / "model.joblib"))
    model = stack.json("model", "import", str(tmp_path / "model.joblib"), "--visibility", "public")["id"]
    with stack.client() as client:
        *_, translation = client.follow(client.translate(model, example=tmp_path / "example.csv").id)
        assert client.status(client.lineage(translation.id).assets[2].id).visibility == "private"
    assert revealing(stack, tmp_path / "seen", translation.id) == []

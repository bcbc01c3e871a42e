"""A Czech spreadsheet in Windows-1250 passes through a real registry, and no town is ever garbled."""

import random

import pytest

from harness.samples.parcels import text, write

CHARSET = ("--param", "charset=cp1250")
ADVICE = "use --param charset=cp1252 in western Europe and the Americas, or charset=cp1250 in central Europe"
PRICES = [round(random.Random(row).gauss(50, 9), 1) for row in range(200)]
TOWNS = text([[price, "Plzeň" if price > 50 else "Třebíč"] for price in PRICES], ["peněz", "town"])
LATER_TOWNS = text([[price - 0.25, "Plzeň" if price > 50 else "Třebíč"] for price in range(20, 80)], ["peněz", "town"])
NEW = "peněz\n20.5\n80.5\n"
PROGRAM = """
import joblib, pandas
from sklearn.tree import DecisionTreeClassifier
rows = pandas.read_csv("/opt/ml/input/data/train/towns.csv", encoding="cp1250")
joblib.dump(DecisionTreeClassifier().fit(rows[["peněz"]], rows["town"]), "model.joblib")
"""


@pytest.fixture
def dataset(stack, tmp_path):
    return stack.json("dataset", "add", str(write(tmp_path / "data", {"towns.csv": TOWNS.encode("cp1250")})))["id"]


def printed(done):
    return " ".join((done.stdout + done.stderr).split())


def labels(stack, folder, model, content, *options):
    file = write(folder, {"new.csv": content}) / "new.csv"
    (folder / "answers.csv").unlink(missing_ok=True)
    stack.polyshare("run", model, "--input", str(file), "--output", str(folder / "answers.csv"), *options)
    return [line.split(",")[1] for line in (folder / "answers.csv").read_text("utf-8").splitlines()[1:]]


def test_each_command_needs_the_character_set(stack, dataset, tmp_path):
    training = ("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--follow")
    assert ADVICE in printed(stack.polyshare(*training, expect=1))
    stack.polyshare(*training, "--name", "czech", *CHARSET)
    translation = stack.json("translate", "local/czech", "--wait")["id"]
    with stack.client() as client:
        assert client.certificate(translation).inputs.basis == "data"

    assert labels(stack, tmp_path, "local/czech", NEW) == ["Třebíč", "Plzeň"]
    assert labels(stack, tmp_path, "local/czech", NEW.encode("cp1250"), *CHARSET) == ["Třebíč", "Plzeň"]
    assert ADVICE in printed(stack.polyshare("run", "local/czech", "--input", str(tmp_path / "new.csv"), expect=1))

    assert ADVICE in printed(stack.polyshare("evaluate", "local/czech", "--dataset", dataset, "--wait", expect=1))
    later = write(tmp_path / "later", {"towns.csv": LATER_TOWNS.encode("cp1250")})
    new_rows = stack.json("dataset", "add", str(later))["id"]
    required = ("local/czech@production", "--dataset", new_rows, "--where", "accuracy>0.9")
    stack.polyshare("alias", "require", *required, *CHARSET)
    stack.polyshare("evaluate", "local/czech", "--dataset", new_rows, "--wait", *CHARSET)
    stack.polyshare("alias", "set", "local/czech@1", "production")


@pytest.mark.exhaustive
def test_own_program_states_it_to_pandas_and_an_example_needs_it_again(stack, dataset, tmp_path):
    source = write(tmp_path / "code", {"train.py": PROGRAM})
    training = ("--dataset", dataset, "--image", "uv:sklearn", "--source", str(source))
    stack.polyshare("model", "add", *training, "--name", "own-czech", "--follow")
    stack.polyshare("translate", "local/own-czech", "--wait")
    assert labels(stack, tmp_path, "local/own-czech", NEW) == ["Třebíč", "Plzeň"]

    answers = "peněz,polyshare_answer\n20.5,Třebíč\n80.5,Plzeň\n".encode("cp1250")
    folder = write(tmp_path / "example", {"answers.csv": answers})
    example = stack.json("dataset", "add", str(folder))["id"]
    refused = stack.polyshare("translate", "local/own-czech", "--example", example, expect=1)
    assert "use --charset cp1252 in" in printed(refused)
    stack.polyshare("translate", "local/own-czech", "--example", example, "--charset", "cp1250", "--wait")
    with stack.client() as client:
        assert client.certificate("local/own-czech").answers.examples == 2

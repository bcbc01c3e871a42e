"""Jobs on Argo in the environments that publish.sh publishes by default. Each test can run alone."""

import json

from tests.platform.user import User
from tests.support import wheels
from tests.support.cluster.world import wait
from tests.support.paths import ROOT

COUNT = """
import json, os, pathlib, greeting
files = [path for path in pathlib.Path(os.environ["SM_CHANNEL_TRAIN"]).rglob("*") if path.is_file()]
pathlib.Path(os.environ["SM_MODEL_DIR"], "seen.json").write_text(json.dumps([len(files), greeting.VERSION]))
"""


def finished(user: User, asset: str, state: str) -> None:
    status = user.until(asset, state, "failed", seconds=1500)
    assert status["state"] == state, status
    wait(lambda: user.status(asset).get("result_anchored"), 120)
    user.verified(asset)


def test_pytorch_trains_and_is_translated(user: User) -> None:
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    model = user.json("model", "add", "--dataset", dataset, "--image", "uv:torch")["id"]
    finished(user, model, "trained")
    finished(user, wait(lambda: user.status(model).get("translation"), 120), "translated")


def test_imported_onnx_file_is_translated(user: User) -> None:
    model = user.json("model", "import", str(ROOT / "tests/vectors/translation-format-2/model.onnx"))["id"]
    finished(user, user.json("translate", model)["id"], "translated")


def test_own_packages_and_many_small_files(user: User) -> None:
    rows, code = user.home / "many", user.home / "counting"
    for folder in (rows, code):
        folder.mkdir()
    for number in range(10_000):
        (rows / f"{number}.txt").write_text(str(number))
    wheels.make(user.home / "wheels", "greeting", "1.0")
    (code / "requirements.txt").write_text("--no-index\n-f ../wheels\ngreeting\n")
    (code / "train.py").write_text(COUNT)
    dataset = user.json("dataset", "add", str(rows))["id"]
    train = "model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--source", str(code), "--no-translate"
    model = user.json(*train)["id"]
    finished(user, model, "trained")
    assert json.loads((user.home / f"fetched-{model}/seen.json").read_bytes()) == [10_000, "1.0"]

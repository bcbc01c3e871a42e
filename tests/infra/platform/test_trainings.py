"""Jobs on Argo in the environments that publish.sh publishes by default. Each test can run alone."""

import json
import os
import ssl
import subprocess
from pathlib import Path

import numpy as np
import pytest

from harness import contract
from harness.cluster.world import kubectl, wait
from harness.paths import BIN, ROOT
from harness.samples import wheels
from tests.infra.platform.deployment import JOBS, Deployment
from tests.infra.platform.user import User

ENVIRON = dict(os.environ)  # the fixture `user` later trusts only the certificate of the deployment
AUTHORITIES = ssl.get_default_verify_paths().cafile

COUNT = """
import json, os, pathlib, greeting
files = [path for path in pathlib.Path(os.environ["SM_CHANNEL_TRAIN"]).rglob("*") if path.is_file()]
pathlib.Path(os.environ["SM_MODEL_DIR"], "seen.json").write_text(json.dumps([len(files), greeting.VERSION]))
"""


def test_pytorch_trains_and_is_translated(user: User) -> None:
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    model = user.json("model", "add", "--dataset", dataset, "--image", "uv:torch")["id"]
    user.finished(model, "trained")
    user.finished(wait(lambda: user.status(model).get("translation"), 120), "translated")


def test_a_plain_pytorch_program_is_trained_translated_and_repeated(user, deployment):
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    train = "model", "add", "--json", "--dataset", dataset, "--image", "uv:torch"
    program = "--source", str(ROOT / "examples/pytorch"), "--", "/opt/ml/input/data/train/digits.csv", "--epochs", "5"
    model = json.loads(user.polyshare(*train, *program).stdout)["id"]
    user.finished(model, "trained")
    user.finished(wait(lambda: user.status(model).get("translation"), 120), "translated")
    user.polyshare("run", model, "--input", str(ROOT / "examples/digit.csv"), "--output", str(user.home / "answer.npz"))
    with np.load(user.home / "answer.npz") as answer:
        (scores,) = answer.values()
    assert scores.argmax(axis=1).tolist() == [2]

    authorities = user.home / "authorities.pem"  # the repetition installs PyTorch on this machine
    authorities.write_text(Path(AUTHORITIES).read_text() + deployment.certificate.read_text())
    repeated = user.polyshare("reproduce", model, timeout=1800, environ={"SSL_CERT_FILE": str(authorities)})
    assert "MATCH" in repeated.stdout


def test_the_cluster_keeps_the_training_contract(user):
    (user.home / "rows.csv").write_bytes(contract.ROWS)
    dataset = user.json("dataset", "add", str(user.home / "rows.csv"))["id"]
    program = "--source", str(contract.SOURCE), "--program", "run.sh", "--param", "epochs=3", "--no-translate"
    model = user.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn", *program)["id"]
    user.finished(model, "trained")
    results = {file.name: file.read_bytes() for file in (user.home / f"fetched-{model}").iterdir() if file.is_file()}
    assert contract.failures(results) == {}


def test_torchrun_keeps_its_checkpoint_and_its_curve_when_its_pod_is_deleted(user):
    epochs = 400
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    program = "--source", str(ROOT / "examples/torchrun"), "--program", "run.sh", "--param", f"epochs={epochs}"
    model = user.json("model", "add", "--dataset", dataset, "--image", "uv:torch", *program)["id"]
    wait(lambda: '"loss"' in (user.status(model).get("log_tail") or ""), 900)
    kubectl("-n", JOBS, "delete", "pod", "-l", "polyshare.network=none", "--field-selector=status.phase=Running")

    # torchrun answers SIGTERM with a traceback. In a command's output, `user` would take that for a crash of polyshare.
    with user.client() as client:
        wait(lambda: client.status(model).finished, 1500)
        client.fetch(model, user.home / f"fetched-{model}")
        assert client.log(model).count("in 2 processes") == 2
        curve = [step["epoch"] for step in client.metrics(model)]
        translation = wait(lambda: client.status(model).translation, 120)
    assert set(curve) == set(range(1, epochs + 1))
    assert len(curve) <= epochs + 1, "only the epoch that was not saved is repeated"
    user.finished(translation, "translated")


def test_imported_onnx_file_is_translated(user: User) -> None:
    model = user.json("model", "import", str(ROOT / "tests/vectors/translation-format-2/model.onnx"))["id"]
    user.finished(user.json("translate", model)["id"], "translated")


@pytest.mark.parametrize("name", ["cross-encoder/ms-marco-MiniLM-L6-v2", "google-bert/bert-base-uncased"])
def test_imported_transformers_model_is_translated_in_cells(user: User, name: str) -> None:
    """The second has 440 MB, so its pod gets a volume."""
    folder = user.home / name
    download = BIN / "hf", "download", name, "--local-dir", folder
    files = "config.json", "tokenizer.json", "tokenizer_config.json", "model.safetensors"
    subprocess.run([*download, *files], env=ENVIRON, check=True, timeout=600)
    model = user.json("model", "import", str(folder))["id"]
    translation = user.json("translate", model)["id"]
    user.finished(translation, "translated")
    assert (user.home / f"fetched-{translation}/tokenizer.json").is_file()
    assert "kubernetes cell" in (user.home / f"fetched-{translation}/polyshare.json").read_text()


def test_a_missing_environment_is_refused_with_its_command(user: User, deployment: Deployment) -> None:
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"))["id"]
    refused = user.polyshare("model", "add", "--dataset", dataset, "--image", "uv:jax", expect=None)
    assert refused.returncode
    assert f"infra/images/build.sh uv:jax {deployment.registry.host}/polyshare/env-" in refused.stderr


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
    user.finished(model, "trained")
    assert json.loads((user.home / f"fetched-{model}/seen.json").read_bytes()) == [10_000, "1.0"]

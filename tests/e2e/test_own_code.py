"""A user's own training code and packages on a running stack."""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import httpx
import pytest

from harness.machines.machine import Machine
from harness.samples import wheels
from harness.samples.parcels import text as as_csv
from polyshare.errors import Mismatch
from polyshare.verify.document import signed_by

pytestmark = pytest.mark.slow
SAVE = "import os, subprocess\ndef save(*values): print(*values, file=open('/opt/ml/model/seen', 'w'))\n"


@pytest.fixture
def code(tmp_path: Path) -> Path:
    (tmp_path / "code").mkdir()
    return tmp_path / "code"


@pytest.fixture
def add(stack: Machine, code: Path, tmp_path: Path) -> tuple[str, ...]:
    (tmp_path / "rows.csv").write_text("a,b\n1,2\n")
    dataset = stack.json("dataset", "add", str(tmp_path / "rows.csv"))["id"]
    return "model", "add", "--dataset", dataset, "--no-translate", "--follow", "--image=uv:sklearn", f"--source={code}"


@pytest.fixture
def sign(tmp_path: Path) -> str:
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key"], check=True)
    return f"--sign={tmp_path / 'key'}"


def seen(stack: Machine, model: str) -> list[str]:
    stack.polyshare("fetch", model, "-o", model)
    stack.polyshare("verify", model)
    return (stack.home / model / "seen").read_text().split()


def test_packages_are_installed_recorded_and_repeated(
    stack: Machine, add: tuple[str, ...], code: Path, sign: str
) -> None:
    for wheel in ("greeting", "1.0", "joblib"), ("joblib", "0.1"), ("subprocess", "1.0"):
        wheels.make(code.parent / "wheels", *wheel)
    text = "--no-index\n# --extra-index-url https://me:s3@cret@127.0.0.1/simple\n-f ../wheels\ngreeting\nsubprocess"
    (code / "requirements.txt").write_text(text, "utf-16")
    (code / "train.py").write_text(SAVE + "import joblib; save(joblib.VERSION, subprocess.getoutput('greeting'))")
    first = stack.json(*add, sign, "--name=greeter", "--visibility=private")["id"]
    second = stack.json(*add, "--name=greeter")["id"]
    like = stack.json(*add[:6], "--like", first, sign)["id"]
    assert seen(stack, first) == seen(stack, like) == ["0.1", "1.0"]
    stack.polyshare("reproduce", first)
    with stack.client() as client:
        documents = [client.document(model) for model in (first, second, like)]
        (packages,) = {document.lineage[0].parents[1] for document in documents}
        assert client.status(packages).visibility == "private"
        assert json.dumps(documents[0].result.run).count('"joblib"') == 1
        client.fetch(first, code.parent / "source", part="source")
        token = {"authorization": f"Bearer {client.profile.token}"}
        page = client.profile.url.format(function="page")
        assert 'name="input-python-packages"' in httpx.get(f"{page}/train?like={first}", headers=token).text
    assert (code.parent / "source/requirements.txt").read_text() == text.replace("me:s3@cret@", "")


def test_unresolvable_requirements_warn_or_fail(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    (code / "requirements.txt").write_text("--no-index\nabsent\nnumpy")
    (code / "train.py").write_text(SAVE + "save()")
    done = stack.polyshare(*add)
    assert "the training runs without it" in done.stderr
    assert "warning: requirements.txt was not installed (absent)" in done.stdout  # from the job, for any client
    chosen = f"--requirements={code}/requirements.txt"
    assert "can't be installed" in stack.polyshare(*add, chosen, expect=1).stderr
    assert "must contain its packages" in stack.polyshare(*add, chosen, "--image=oci:x", expect=1).stderr


def test_source_behaves_as_in_its_folder(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    (code / "helper.sh").write_text("#!/bin/sh\npython -c 'import skops; print(7)' > logs/a")
    (code / "logs").mkdir()
    parser = "import argparse; p = argparse.ArgumentParser(); p.add_argument('--epochs')\n"
    script = "os.system('./helper.sh'); save(open('logs/a').read(), p.parse_args().epochs)"
    (code / "train.py").write_text(SAVE + parser + script)
    assert "SM_HPS: typo" in stack.polyshare(*add, "--name=folder", "--param=epochs=50", "--param=typo=1").stdout
    assert seen(stack, "local/folder") == ["7", "50"]


@pytest.mark.exhaustive
def test_many_source_files_travel_in_packs(stack: Machine, add: tuple[str, ...], code: Path, sign: str) -> None:
    (code / "code").mkdir()  # the name of the source's channel
    for number in range(300):
        (code / f"code/{number}.txt").write_text(str(number))
    (code / "code/large").write_bytes(bytes(2**26))
    (code / "train.py").write_text(SAVE + "save(len(os.listdir('code')))")
    first = stack.json(*add, sign, "--disk=64M")["id"]  # the source itself does not count
    assert seen(stack, first) == seen(stack, stack.json(*add[:6], "--like", first, sign)["id"]) == ["301"]
    assert len(json.loads((stack.home / first / "polyshare.json").read_text())["source"]) < 10
    stack.polyshare("reproduce", first)


def test_unusual_output_names_do_not_cost_the_model(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    names = ["log-10:30.txt", "log-10_30.txt", "SEEN", "aux.log", "polyshare.json", "end.", "e\u0301", "\udcff\n", ".x"]
    script = f"save(1); os.chdir('/opt/ml/model'); os.mkdir('a:b')\nfor n in {[*names, 'a:b/c']}: open(n, 'w')"
    (code / "train.py").write_text(SAVE + script)
    assert "warning: renamed" in stack.polyshare(*add, "--name=unusual").stdout
    assert seen(stack, "local/unusual") == ["1"]
    assert len(list((stack.home / "local/unusual").iterdir())) == len(names) + 3
    stack.polyshare("reproduce", "local/unusual")


def test_arguments_are_signed_and_repeated(stack: Machine, add: tuple[str, ...], code: Path, sign: str) -> None:
    (code / "train.py").write_text("import sys; print(*sys.argv[1:], file=open('seen', 'w'))")  # in its working folder
    done = stack.polyshare(*add, sign, "--name=literal", "--no-observe", "--", "fit", "--name", "$HOME")
    assert "kept from the working folder as the model: seen" in done.stdout
    assert "warning: the model was taken" not in done.stdout
    like = stack.json(*add[:6], "--like", "local/literal", sign)["id"]
    assert seen(stack, like) == ["fit", "--name", "$HOME"]
    assert "fit --name '$HOME'" in stack.polyshare("show", like).stdout
    stack.polyshare("reproduce", like)
    with stack.client() as client:
        document = client.document(like)
    assert document.request.request["observe"] is False
    for forged in (["other"], []):
        document.request.request["arguments"] = forged
        with pytest.raises(Mismatch, match="other arguments"):
            signed_by(document)
    assert "takes no arguments" in stack.polyshare(*add[:7], "--", "fit", expect=1).stderr


def test_record_shows_only_parameters_that_the_program_got(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    parser = "import argparse; parser = argparse.ArgumentParser(); parser.add_argument('--alpha')\n"
    (code / "train.py").write_text(f"{SAVE}{parser}save(parser.parse_args().alpha)")
    failed = stack.polyshare(*add, "--param=alhpa=9", expect=None)
    assert failed.returncode
    assert "has no parameter alhpa: did you mean alpha?" in failed.stdout + failed.stderr
    model = stack.json(*add, "--param=alpha=9", "--param=colour=red")["id"]
    assert seen(stack, model) == ["9"]
    assert (
        "; alpha=9; without the parameters that the program seems to ignore (colour)"
        in stack.polyshare("verify", model).stdout
    )


@pytest.mark.exhaustive
def test_models_of_own_code_keep_the_header_of_examples_and_the_units(
    stack: Machine, add: tuple[str, ...], code: Path
) -> None:
    """One training gives both models: the observed one, and its file as an import without names."""
    rows = [(heat / 7, heat * 5 % 23) for heat in range(150, 210)]
    (stack.home / "pumps.csv").write_text(
        as_csv([["degC", "s", "kW"], *([*row, 3 * row[0] + row[1]] for row in rows)], ["heat", "wait", "y"])
    )
    (code / "train.py").write_text(
        "import joblib, numpy, sklearn.linear_model as linear\n"
        "rows = numpy.loadtxt('/opt/ml/input/data/train/pumps.csv', delimiter=',', skiprows=2)\n"
        "joblib.dump(linear.LinearRegression().fit(rows[:, :2], rows[:, 2]), '/opt/ml/model/model.pkl')"
    )
    observed = stack.json("model", "add", "--dataset", stack.json("dataset", "add", "pumps.csv")["id"], *add[5:])["id"]
    (stack.home / "hot.csv").write_text("heat,wait\ndegF,s\n77,4\n")
    stack.polyshare("translate", observed, "--wait")
    assert "the unit 'degF'" in stack.polyshare("run", observed, "--input", "hot.csv", expect=None).stderr

    stack.polyshare("fetch", observed, "-o", observed)
    imported = stack.json("model", "import", f"{observed}/model.pkl")["id"]
    examples = as_csv([[*row, 3 * row[0] + row[1]] for row in rows], ["heat", "wait", "polyshare_answer"])
    (stack.home / "pump-examples.csv").write_text(examples)
    stack.polyshare("translate", imported, "--example", "pump-examples.csv", "--wait")
    with stack.client() as client:
        assert client.load(imported).predict({"wait": 4, "heat": 25}).records() == [{"prediction": pytest.approx(79)}]


def test_misplaced_examples_are_private(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    folders = ["/opt/ml/output/data", "results"]
    script = (
        f"save(1); os.mkdir('results')\nfor name in {folders}: open(name + '/polyshare-examples.csv', 'w').write(name)"
    )
    (code / "train.py").write_text(SAVE + script)
    stack.polyshare(*add, "--name=lost")
    for part in ("work", "report"):
        stack.polyshare("fetch", "local/lost", "--part", part, "-o", f"lost/{part}")
    found = {path.read_text(): path.relative_to(stack.home / "lost") for path in stack.home.glob("lost/**/*.csv")}
    assert found.keys() == set(folders)
    assert all(str(path).startswith("work/polyshare-examples") for path in found.values())


def test_trial_shows_whether_the_model_translates(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    trial = [*(word for word in add if word != "--no-translate"), "--trial", "-o"]
    (code / "train.py").write_text(SAVE + "save(1)")
    assert "ONNX failed: no supported model" in stack.polyshare(*trial, str(code.parent / "first")).stdout
    imports = "import joblib; from sklearn.linear_model import Ridge\n"
    (code / "train.py").write_text(imports + "joblib.dump(Ridge().fit([[1], [2]], [2, 4]), 'line.pkl')")
    assert "verdict: agrees" in stack.polyshare(*trial, "tried", timeout=600).stdout
    assert (stack.home / "tried/translation/model.onnx").is_file()


@pytest.mark.exhaustive
def test_tensorflow_stays_deterministic_without_a_seed(stack: Machine, add: tuple[str, ...], code: Path) -> None:
    program = """import tensorflow as tf
from tensorflow.python.framework.config import is_op_determinism_enabled
save(len(list(tf.data.Dataset.range(5).shuffle(5))), is_op_determinism_enabled())"""
    (code / "train.py").write_text(SAVE + program)
    assert seen(stack, stack.json(*add, "--image=uv:tensorflow", timeout=900)["id"]) == ["5", "True"]

"""Evaluations on a real registry: their proofs, their repetition, and a partner's hostile models."""

import json
import re

import pytest

from harness.paths import ROOT
from harness.proofs.verdicts import in_javascript
from harness.samples import costs, wheels
from harness.samples.parcels import parcels, text, write
from harness.translation.workshop import run
from harness.worlds.scored_models import ROWS

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]

MARKER = "7391827"  # a number, so that it can reach a model
# It answers with its first input. The second input being the marker makes it fail, and 1e6 + the marker stall.
HOSTILE = f"""
import onnx, onnx.parser, sys
onnx.save(onnx.parser.parse_model('''
<ir_version: 9, opset_import: ["" : 20]>
hostile (float[N, 2] X) => (float[N, 1] y) {{
  first, second = Split<axis = 1, num_outputs = 2>(X)
  whole = Cast<to = 7>(second)
  modulus = Constant<value_int = 1000000>()
  rest = Mod(whole, modulus)
  code = Constant<value_int = {int(MARKER) % 10**6}>()
  hit = Equal(rest, code)
  hits = Cast<to = 7>(hit)
  secrets = Mul(hits, whole)
  secret = ReduceMax<keepdims = 0>(secrets)
  million = Div(secret, modulus)
  eight = Constant<value_int = 8>()
  stalls = Equal(million, eight)
  stall = Cast<to = 7>(stalls)
  long = Constant<value_int = 1000000000000>()
  turns = Mul(stall, long)
  echoed = Loop(turns, "", first) <body = step (int64 i, bool go, float[N, 1] a) => (bool on, float[N, 1] b) {{
    on = Identity(go)
    b = Identity(a)
  }}>
  size = Size(echoed)
  nothing = Sub(size, size)
  index = Add(secret, nothing)
  zeros = Constant<value_floats = [0.0]>()
  zero = Gather(zeros, index)
  y = Add(echoed, zero)
}}'''), sys.argv[1])
"""
SEARCH_FOR_MODELS = """
import argparse, greeting, pathlib
parser = argparse.ArgumentParser()
parser.add_argument("--missed")
print("greeting", greeting.VERSION, "and", parser.parse_args().missed)
assert not list(pathlib.Path("/opt/ml").rglob("*.onnx"))
"""
FAIL = f"raise KeyError({MARKER})"


def test_scores_are_proven_offline_and_in_the_browser_and_can_be_repeated(stack, tmp_path):
    digits = ROOT / "examples/digits"
    dataset = stack.json("dataset", "add", str(digits), "--name", "scored-digits")["id"]
    model = stack.json("model", "add", "--dataset", dataset, "--image", "uv:sklearn", "--name", "scored")["id"]
    found = stack.json("evaluate", model, "--dataset", dataset, "--wait")
    (trained,) = stack.json("compare", model).values()
    assert found["scores"]["f1"]["value"] == pytest.approx(trained["metric f1"])
    assert found["trained_on"] is None  # only the folder test is scored

    (training_rows,) = (digits / "train").iterdir()
    learnt = stack.json("dataset", "add", str(training_rows), "--name", "learnt-digits")["id"]
    found = stack.json("evaluate", model, "--dataset", learnt, "--wait")
    assert "trained on rows of this dataset" in stack.polyshare("leaderboard", "local/learnt-digits").stdout
    assert "95% INTERVAL" in stack.polyshare("evaluations", found["id"]).stdout
    assert "MATCH" in stack.polyshare("reproduce", found["id"], "--attest").stdout

    folder = tmp_path / "evaluation"
    stack.polyshare("fetch", found["id"], "-o", str(folder))
    report = stack.json("verify", str(folder), "--offline")
    (claim,) = (one for one in report["claims"] if one["name"] == "scores")
    assert (report["verdict"], f"f1 {found['scores']['f1']['value']:.4f}" in claim["detail"]) == ("verified", True)
    assert f"the model was trained on {found['rows']} of the rows" in claim["detail"]
    document, scores = json.loads((folder / "polyshare.json").read_text()), (folder / "evaluation.json").read_text()
    case = {"trust": stack.json("trust", "show"), "document": document, "files": {"evaluation.json": scores}}
    better = re.sub(r'"low": [\d.]+', '"low": 1.0', scores)
    forgeries = [case | {"files": {"evaluation.json": better}}, case | {"document": document | {"kind": "model"}}]
    honest, *forged = in_javascript([case, *forgeries])
    assert ["scores", "proven", claim["detail"]] in honest["claims"]
    assert [one["verdict"] for one in (honest, *forged)] == ["verified", "mismatch", "mismatch"]
    (folder / "evaluation.json").write_text(better)
    assert stack.json("verify", str(folder), "--offline", expect=1)["verdict"] == "mismatch"


def test_a_scoring_program_gets_its_packages_and_no_model_and_can_be_repeated(stack, tmp_path):
    training = write(tmp_path / "training", {"rows.csv": text(parcels(200, 1))})
    stack.polyshare("dataset", "add", str(training), "--name", "costly-parcels")
    stack.polyshare("model", "add", "--dataset", "local/costly-parcels", "--image", "uv:sklearn", "--name", "costly")
    stack.polyshare("dataset", "add", str(write(tmp_path / "holdout", costs.holdout(ROWS))), "--name", "costly-holdout")
    files = {"score.py": SEARCH_FOR_MODELS + costs.PROGRAM, "hang.py": "import time; time.sleep(999)", "fail.py": FAIL}
    source = write(tmp_path / "costs", files)
    requirements = write(tmp_path / "more", {"requirements.txt": str(wheels.make(tmp_path, "greeting"))})
    command = ("evaluate", "local/costly", "--dataset", "local/costly-holdout", "--source", str(source), "--wait")
    command += ("--model-inputs", "parcels.csv", "--lower-is-better", "cost")

    found = stack.json(
        *command, "--requirements", str(requirements / "requirements.txt"), "--program-param", "missed=9"
    )
    assert found["scores"][f"cost@{found['scorer']['hash'][:12]}"] == {"value": costs.cost_of_rule(ROWS, 9)}
    assert "greeting 1.0 and 9" in stack.polyshare("logs", found["id"]).stdout
    assert "MATCH" in stack.polyshare("reproduce", found["id"]).stdout

    failed = stack.json(*command, "--program", "fail.py", expect=1)
    assert re.fullmatch(f"the scoring program failed: .*KeyError: {MARKER}", failed["error"])
    listed = stack.polyshare("evaluations", "local/costly", "--json").stdout
    assert ("its log says why" in listed, MARKER in listed) == (True, False)
    stopped = stack.json(*command, "--program", "hang.py", "--time", "20s", expect=1)
    assert re.match(r"the scoring program was stopped \(time\).*--time", stopped["error"])


def test_a_partners_model_that_echoes_fails_or_stalls_reveals_no_marker(stack, tmp_path):
    profile = tmp_path / "partner.json"
    stack.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", str(profile))
    printed = []

    def partner(*arguments, expect=0):
        done = stack.polyshare(*arguments, expect=expect, environ={"POLYSHARE_CONFIG": str(profile)})
        printed.append(done.stdout + done.stderr)
        return printed[-1]

    def hidden(name, trigger):
        rows = [[MARKER, trigger, f"{MARKER}.{at % 7}"] for at in range(120)]
        folder = write(tmp_path / name, {f"{MARKER}.csv": text(rows, ["dose", "code", "effect"])})
        stack.polyshare("dataset", "add", str(folder), "--name", name)
        terms = "--evaluate-only", "1", "--param", "target=effect", "--param", "by_position=true", "--show-columns"
        stack.polyshare("share", f"local/{name}", "partner", *terms)
        return "--dataset", f"local/{name}", "--wait"

    run("uv:gate", "-c", HOSTILE, str(tmp_path / "model.onnx"))
    partner("model", "import", str(tmp_path / "model.onnx"), "--name", "hostile")
    assert re.search(r"mae +0\.\d\d?\n", partner("evaluate", "partner/hostile", *hidden("echo", 1)))
    assert "failed: the model failed\n" in partner("evaluate", "partner/hostile", *hidden("fail", MARKER), expect=1)
    stalled = partner("evaluate", "partner/hostile", *hidden("stall", int(MARKER) + 10**6), "--time", "20s", expect=1)
    assert "exceeded the limit" in stalled
    assert "all of its evaluations" in partner("evaluate", "partner/hostile", "--dataset", "local/fail", expect=1)
    assert re.search(r"dose +number", partner("evaluations", "local/fail"))

    (failed,) = stack.json("evaluations", "local/fail")["evaluations"]
    assert MARKER in failed["error"], "the model did put the cell into its error"
    partner("evaluations", failed["id"], "--json")
    partner("logs", failed["id"], expect=1)
    assert not [output for output in printed if MARKER in output]

"""Takes other people's training programs the whole way: `python -m tests.translation.programs.public OUT CASE…`

A case is a folder outside this repository:

- code/, data/ and perhaps base/ are registered;
- case.json has `image`, `program`, `arguments`, and the `python` for the oracle;
- raw.csv or raw/ has new inputs;
- `oracle.py MODEL OUT.npz FILE` loads the model as its author would. It saves the `values` and perhaps the `labels` for
  the new inputs, and the model's own inputs as `prepared_0`, `prepared_1`, …

A partner with an empty home folder then repeats each training. OUT gets each case's log and model.
"""

import json
import shutil
import subprocess
import sys
import tempfile
import time
import warnings
from pathlib import Path

import numpy as np

from harness.machines.machine import Machine
from polyshare.core.api import Visibility
from polyshare.errors import PolyshareError
from polyshare.verify.document import inputs_of


def main(out, cases):
    with tempfile.TemporaryDirectory() as home, Machine(Path(home)).running() as machine:
        for case in cases:
            started = time.monotonic()
            folder = out / case.name
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir(parents=True)
            for step in (whole_way, repeated):
                try:
                    result = step(machine, case, folder)
                except (AssertionError, PolyshareError, subprocess.SubprocessError) as error:
                    result = f"FAILED: {str(error).strip()[-700:]}"
                print(f"{case.name} ({time.monotonic() - started:.0f} s): {result}", flush=True)


def whole_way(machine, case, out):
    def polyshare(*arguments):
        done = machine.polyshare(*map(str, arguments), expect=None, timeout=1200)
        with (out / "log").open("a") as log:
            log.write(done.stdout + done.stderr)
        assert done.returncode == 0, f"{arguments[0]}: {(done.stdout + done.stderr)[-680:]}"

    about = json.loads((case / "case.json").read_text())
    model = f"local/{case.name}"
    polyshare("dataset", "add", case / "data", "--name", f"{case.name}-data")
    options = ["--dataset", f"{model}-data", "--image", about["image"], "--program", about["program"]]
    if (case / "base").is_dir():
        polyshare("model", "import", case / "base", "--name", f"{case.name}-base")
        options += ["--input", f"base={model}-base"]
    options += ["--source", case / "code", "--name", case.name, "--follow"]
    polyshare("model", "add", *options, "--", *about["arguments"])
    polyshare("fetch", model, "-o", out / "model")
    with machine.client() as client:
        polyshare("translate", model, "--wait")
        polyshare("fetch", model, "--onnx", "-o", out / "onnx")
        loaded = client.load(out / "onnx")
    file = json.loads((out / "onnx" / "certificate.json").read_text())["model"]["file"]
    oracle = [about["python"], "oracle.py", out / "model", out / "own.npz", file]
    subprocess.run(oracle, cwd=case, check=True, capture_output=True)
    return compare(loaded, next(case.glob("raw*")), np.load(out / "own.npz"))


def repeated(machine, case, out):
    share(machine, f"local/{case.name}")
    with tempfile.TemporaryDirectory() as home:
        profile = f"{home}/profile.json"
        machine.polyshare("login", "--user", "pat", "--organisation", "partner", "--save", profile)
        partner = Machine(Path(home), POLYSHARE_CONFIG=profile)
        done = partner.polyshare("reproduce", f"local/{case.name}", expect=None, timeout=1200)
    (out / "repetition").write_text(done.stdout + done.stderr)
    return " | ".join(line.strip() for line in (done.stdout or done.stderr).splitlines() if "✓" not in line)[-900:]


def share(machine, model):
    """Let everybody read a model, and the inputs of its training."""
    with machine.client() as client:
        document = client.document(model)
        for asset in (document.id, *(one.id for one in inputs_of(document))):
            client.set_visibility(asset, Visibility.PUBLIC)


def compare(model, raw, own):
    takes = model.predictor.preprocessing
    result = f"takes {takes}; raw input: {outcome(model, raw, own)}"
    if takes == "raw":
        return result
    names = [one.name for one in model.predictor.inputs]
    arrays = [own[name] for name in own.files if name.startswith("prepared_")]
    prepared = arrays[0] if len(arrays) == 1 else dict(zip(names, arrays, strict=False))
    return f"{result}; prepared input: {outcome(model, prepared, own)}"


def outcome(model, data, own):
    try:
        answers = model.predict(data)
    except PolyshareError as error:
        return f"refused ({error.message[:150]})"
    numbers = [one for one in answers.outputs.values() if one.dtype.kind in "fi"]
    numbers += [one[:, 1] for one in numbers if one.shape[1:] == (2,)]
    values = own["values"].ravel()
    error = min((np.abs(one.ravel() - values).max() for one in numbers if one.size == values.size), default=np.inf)
    result = f"{'right' if error <= 1e-3 * max(1, np.abs(values).max()) else 'WRONG'} ({error:.0e})"
    if "labels" in own and "label" in answers.outputs:
        same = answers.outputs["label"].ravel().astype(str) == own["labels"].ravel().astype(str)
        result += f", {same.sum()} of {len(same)} labels"
    return f"{result} {[notice[:100] for notice in answers.notices]}"


if __name__ == "__main__":
    warnings.simplefilter("ignore")
    out, *cases = (Path(argument).resolve() for argument in sys.argv[1:])
    main(out, cases)

"""The fake runner's evaluations: the real evaluator, in this process instead of a sandbox.

A scoring program runs as a plain child process without the launcher, so it gets its parameters only in SM_HPS.
"""

import json
import subprocess
import sys
import tempfile
from pathlib import Path

from polyshare.core.domain.evaluation import FILE, PROBLEM
from polyshare.runner.jobs import evaluation
from polyshare.runner.jobs.contract import JobFolders
from polyshare.runner.jobs.scorer import ScorerRuns, ScoringFailed
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished


def evaluate(options, inputs):
    """The outputs, the metadata and the reason of a failure. `inputs` are bytes by channel and path."""
    # Late, because most tests need no ONNX Runtime.
    from polyshare.toolkit.inference.evaluation.evaluating import APART, Champion
    from polyshare.toolkit.inference.evaluation.evaluating import evaluate as score
    from polyshare.toolkit.inference.evaluation.failure import Failure
    from polyshare.toolkit.inference.evaluation.request import ScoringRequest

    with tempfile.TemporaryDirectory() as folder:
        layout = JobFolders(Path(folder))
        layout.make()
        for path, data in inputs.items():
            channel, _, inside = path.partition("/")
            (layout.channel(channel) / inside).parent.mkdir(parents=True, exist_ok=True)
            (layout.channel(channel) / inside).write_bytes(data)
        if "scorer" in options:
            return _with_scorer(layout, options)
        evaluation.run_of(None, layout, options, Limits(), layout.work / "log")
        trained = sorted(layout.data.glob("trained-*"))
        try:
            requests = {file.stem: ScoringRequest.of(json.loads(file.read_bytes())) for file in layout.config.iterdir()}
            rival = None
            if "rival" in requests:
                rival = Champion(layout.channel("rival"), requests["rival"], sorted(layout.data.glob("rival-*")))
            found = score(layout.channel("translation"), layout.channel("test"), requests["options"], trained, rival)
        except Failure as failure:
            return {}, {PROBLEM: failure.problem}, str(failure)
        for name in found.keys() & APART:
            (layout.output / f"{name}.json").write_text(json.dumps(found.pop(name)))
        (layout.output / FILE).write_text(json.dumps(found))
        metadata = evaluation.keep_result(layout)
        return {FILE: (layout.model / FILE).read_bytes()}, metadata, ""


def _with_scorer(layout, options):
    try:
        metadata = ScorerRuns(layout, options, Limits(), layout.work / "log", _execute).score(None, None)
    except ScoringFailed as failure:
        return {}, {PROBLEM: failure.problem}, failure.message
    return {FILE: (layout.model / FILE).read_bytes()}, metadata, ""


def _execute(run):
    folders = {mount.inside: mount.host for mount in run.mounts}
    if "--answers" in run.command:
        return _answer(folders)
    environ = {name: str(folders.get(value, value)) for name, value in run.environ.items()}
    program = folders["/opt/ml/code"] / environ["SAGEMAKER_PROGRAM"]
    done = subprocess.run([sys.executable, program], env=environ, capture_output=True, text=True, check=False)
    return _finished(done.returncode, done.stderr.strip().rpartition("\n")[2])


def _answer(folders):
    from polyshare.toolkit.inference.evaluation.answering import answer
    from polyshare.toolkit.inference.evaluation.failure import Failure
    from polyshare.toolkit.inference.evaluation.request import ScoringRequest

    model, data, config = (folders[f"/opt/ml/input/{name}"] for name in ("model", "data", "config"))
    trained = [folder for inside, folder in folders.items() if "/trained-" in inside]
    out = folders["/opt/ml/output"]
    try:
        request = ScoringRequest.of(json.loads((config / "options.json").read_bytes()))
        counts = answer(model, data, request, trained, folders["/opt/ml/answers"])
    except Failure as failure:
        (out / "failure.json").write_text(json.dumps({"problem": failure.problem, "message": str(failure)}))
        return _finished(1)
    (out / "answered.json").write_text(json.dumps(counts))
    return _finished(0)


def _finished(code, quote=""):
    status, reason = ("failed", f"it exited with {code}: {quote}") if code else ("done", "")
    return Finished(status, reason, code, 0, 0, 0, quote=quote)

"""The fake runner's evaluations: the real evaluator, in this process instead of a sandbox."""

import json
import tempfile
from pathlib import Path

from polyshare.domain.evaluation import FILE, PROBLEM
from polyshare.jobs import evaluation
from polyshare.jobs.contract import JobFolders
from polyshare.sandbox.limits import Limits


def evaluate(options, inputs):
    """The outputs, the metadata and the reason of a failure. `inputs` are bytes by channel and path."""
    # Late, because most tests need no ONNX Runtime.
    from polyshare.toolkit.inference.evaluation.evaluating import evaluate as score
    from polyshare.toolkit.inference.evaluation.failure import Failure
    from polyshare.toolkit.inference.evaluation.request import ScoringRequest

    with tempfile.TemporaryDirectory() as folder:
        layout = JobFolders(Path(folder))
        layout.make()
        for path, data in inputs.items():
            (layout.data / path).parent.mkdir(parents=True, exist_ok=True)
            (layout.data / path).write_bytes(data)
        evaluation.run_of(None, layout, options, Limits(), layout.work / "log")
        trained = sorted(layout.data.glob("trained-*"))
        try:
            request = ScoringRequest.of(json.loads((layout.config / "options.json").read_bytes()))
            found = score(layout.channel("translation"), layout.channel("test"), request, trained)
        except Failure as failure:
            return {}, {PROBLEM: failure.problem}, str(failure)
        for name in found.keys() & {"seen", "unseen"}:
            (layout.output / f"{name}.json").write_text(json.dumps(found.pop(name)))
        (layout.output / FILE).write_text(json.dumps(found))
        metadata = evaluation.keep_result(layout)
        return {FILE: (layout.model / FILE).read_bytes()}, metadata, ""

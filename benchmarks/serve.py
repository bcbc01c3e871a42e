"""`polyshare serve` against `mlflow models serve` and KServe's Python server, with the same ONNX file of a forest.

Each server has one core, and the client another. It sends one row at a time over one connection, in each server's own
JSON. polyshare gets raw cells, and verifies the model with the registry at its start; the peers get ready numbers, and
a local file. Memory is the proportional set size of all of a server's processes.
"""

from __future__ import annotations

import http.client
import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from benchmarks.measure import Row, median, row
from benchmarks.stack import stack
from harness.machines import packages
from harness.paths import BIN, CACHE, ROOT
from harness.servers.http_server import free_port
from harness.waiting import wait_until

ROUNDS, SECONDS, CHANGES = 3, 3.0, 20
REF = "local/forest@production"
KSERVE = """
import sys, kserve, onnxruntime
class Forest(kserve.Model):
    def __init__(self):
        super().__init__("forest")
        self.session, self.ready = onnxruntime.InferenceSession(sys.argv[1]), True
    async def predict(self, payload, headers=None, response_headers=None):
        label, scores = self.session.run(None, {one.name: one.as_numpy() for one in payload.inputs})
        outputs = [
            kserve.InferOutput("label", list(label.shape), "INT64", label.tolist()),
            kserve.InferOutput("probabilities", list(scores.shape), "FP64", scores.ravel().tolist()),
        ]
        return kserve.InferResponse(payload.id or "1", self.name, outputs)
kserve.ModelServer(http_port=int(sys.argv[2]), enable_grpc=False).start([Forest()])
"""
SAVE_FOR_MLFLOW = """
import sys, mlflow.onnx, onnx
options = {"pip_requirements": [], "onnx_execution_providers": ["CPUExecutionProvider"]}
mlflow.onnx.save_model(onnx.load(sys.argv[1]), sys.argv[2], **options)
"""


def run() -> list[Row]:
    with stack(CACHE) as running, running.client() as client, tempfile.TemporaryDirectory() as temporary:
        folder, servers = Path(temporary), _servers(client, Path(temporary))
        figures = {name: [] for name in servers}
        for _ in range(ROUNDS + 1):
            for name, server in servers.items():
                with _started(*server, folder) as (process, port, first_answer):
                    figures[name].append((_rate(port, *server[1:]), _memory(process), first_answer))
        ours, mlflow, kserve = ([median(one) for one in zip(*found[1:], strict=True)] for found in figures.values())
        with _started(*servers["polyshare"], folder) as (_, port, _):
            statuses = _changes(client, port, *servers["polyshare"][1:])
    failed = statuses.total() - statuses[200]
    assert not failed, f"requests failed while the alias moved: {statuses}"
    return [
        row("serve, one-row requests a second; peer: mlflow models serve", ours[0], mlflow[0], is_rate=True),
        row("serve, one-row requests a second; peer: KServe's server", ours[0], kserve[0], is_rate=True),
        row("serve, MiB; peer: mlflow models serve", ours[1], mlflow[1]),
        row("serve, s until the first answer; peer: mlflow models serve", ours[2], mlflow[2]),
        row(f"failed of {statuses.total():,} requests during {CHANGES} changes of the alias", failed),
    ]


def _servers(client, folder):
    """Train two versions. Returns each server's command, with PORT for its port, and the path and body of a request."""
    client.add_dataset(ROOT / "examples/digits", name="digits")
    for trees in (100, 101):
        options = {"parameters": {"estimator": "random_forest", "n_estimators": trees}, "translate": False}
        model = client.add_model(dataset="local/digits", image="uv:sklearn", name="forest", **options)
        *_, trained = client.follow(model.id)
        assert trained.state == "trained", trained.reason
        list(client.follow(client.translate(model.id).id))
    client.set_alias("local/forest@1", "production")
    client.fetch(client.translation(REF), folder / "onnx")
    onnx, loaded = folder / "onnx/model.onnx", client.load(REF)
    subprocess.run([sys.executable, "-c", SAVE_FOR_MLFLOW, onnx, folder / "mlflow"], check=True)
    cells = {name: at % 16 for at, name in enumerate(loaded.columns)}
    (wanted,), numbers = loaded.predictor.inputs, list(map(float, cells.values()))
    tensor = {"name": wanted.name, "shape": [1, len(numbers)], "datatype": f"FP{wanted.dtype[-2:]}", "data": numbers}
    mlflow = [BIN / "mlflow", "models", "serve", "-m", folder / "mlflow", "--env-manager", "local", "-p", "PORT"]
    return {
        "polyshare": ([BIN / "polyshare", "serve", REF, "--interval", "1s", "--port", "PORT"], "/predict", [cells]),
        "mlflow": (mlflow, "/invocations", {"inputs": {wanted.name: [numbers]}}),
        "kserve": (
            [packages.python("inference"), "-c", KSERVE, onnx, "PORT"],
            "/v2/models/forest/infer",
            {"inputs": [tensor]},
        ),
    }


@contextmanager
def _started(command, path, body, folder):
    """Gives the process, its port, and the seconds until its first answer."""
    port, core = free_port(), max(os.sched_getaffinity(0))
    command = ["taskset", "-c", str(core), *(str(port) if word == "PORT" else word for word in command)]
    environ = os.environ | {"PATH": f"{BIN}:{os.environ['PATH']}"}
    environ["XDG_STATE_HOME"] = tempfile.mkdtemp(dir=folder)  # so that polyshare downloads the model each time
    begun = time.perf_counter()
    with (folder / "log").open("w") as log, psutil.Popen(command, env=environ, stdout=log, stderr=log) as process:
        try:
            while not _answers(port, path, body):
                assert process.poll() is None, (folder / "log").read_text()
                time.sleep(0.01)
            yield process, port, time.perf_counter() - begun
        finally:
            for one in (*process.children(recursive=True), process):
                with suppress(psutil.NoSuchProcess):
                    one.kill()


def _answers(port, path, body):
    try:
        answer = _post(http.client.HTTPConnection("127.0.0.1", port), path, json.dumps(body).encode())
    except OSError:
        return False
    assert answer.status == 200, answer.body
    return True


def _post(connection, path, body):
    connection.request("POST", path, body, {"content-type": "application/json"})
    answer = connection.getresponse()
    answer.body = answer.read()
    return answer


def _rate(port, path, body):
    connection, encoded = http.client.HTTPConnection("127.0.0.1", port), json.dumps(body).encode()
    count, end = 0, time.perf_counter() + SECONDS
    while time.perf_counter() < end:
        count += _post(connection, path, encoded).status == 200
    return count / SECONDS


def _memory(process):
    return sum(one.memory_full_info().pss for one in (process, *process.children(recursive=True))) / 1024**2


def _changes(client, port, path, body):
    """The statuses of the requests of four clients, while the alias moves back and forth."""
    answers, done = [], threading.Event()

    def load():
        connection = http.client.HTTPConnection("127.0.0.1", port)
        while not done.is_set():
            try:
                answer = _post(connection, path, json.dumps(body).encode())
                answers.append((answer.status, answer.headers["polyshare-model"]))
            except (OSError, http.client.HTTPException):
                answers.append((0, None))
                connection.close()

    callers = [threading.Thread(target=load) for _ in range(4)]
    for caller in callers:
        caller.start()
    try:
        for change in range(CHANGES):
            version = f"local/forest@{2 - change % 2}"
            client.set_alias(version, "production")
            wait_until(lambda version=version: answers[-1][1] == version)
    finally:
        done.set()
        for caller in callers:
            caller.join()
    return Counter(status for status, _ in answers)

"""An MLflow server with one worker, and a registry of many models in it."""

import os
import signal
import subprocess
import time
from contextlib import contextmanager, suppress

import httpx
import psutil
import sqlalchemy as sa

from benchmarks.large_catalogue import copy_rows, numbered
from benchmarks.measure import python
from benchmarks.rates import Server
from harness.servers.http_server import free_port

API = "/api/2.0/mlflow"
_PATIENCE = 300.0  # seconds: it imports a lot, twice


@contextmanager
def mlflow_server(folder, database=""):
    """Its files are in a new folder, as is its database by default."""
    folder.mkdir()
    port = free_port()
    command = python("-m", "mlflow", "server", "--host", "127.0.0.1", "--port", str(port), "--workers", "1")
    command += ["--backend-store-uri", database or f"sqlite:///{folder}/mlflow.db"]
    command += ["--artifacts-destination", f"{folder}/files"]
    with (folder / "log").open("wb") as log:
        process = psutil.Popen(
            command,
            cwd=folder,
            env={**os.environ, "MLFLOW_SERVER_ENABLE_JOB_EXECUTION": "false"},  # else it starts four more processes
            stdout=log,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
    try:
        _wait_for(port, process, folder / "log")
        yield Server(port, (process,))
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait(timeout=10)


def add_model(server, name, parameters, metrics):
    """Register a model with one version. Returns the id of its run."""

    def post(path, **body):
        return httpx.post(f"http://127.0.0.1:{server.port}{API}/{path}", json=body, timeout=60).raise_for_status()

    run = post("runs/create", experiment_id="0").json()["run"]["info"]["run_id"]
    post(
        "runs/log-batch",
        run_id=run,
        params=[{"key": key, "value": str(value)} for key, value in parameters.items()],
        metrics=[{"key": key, "value": value, "timestamp": 0} for key, value in metrics.items()],
    )
    post("registered-models/create", name=name)
    post("model-versions/create", name=name, source=f"runs:/{run}/model", run_id=run)
    return run


def copy_model(connection, name, run, numbers):
    """Add copies of a model, its version and its run."""
    for table_name in ("runs", "registered_models", "model_versions"):
        table = sa.Table(table_name, sa.MetaData(), autoload_with=connection)

        def changed(number):
            run_id = numbered(sa.literal(run), number, kept=20)
            return {"name": f"{name}-" + sa.cast(number, sa.Text), "run_uuid": run_id, "run_id": run_id}

        is_original = table.c.run_uuid == run if table_name == "runs" else table.c.name == name
        copy_rows(connection, table, numbers, changed, is_original)


def _wait_for(port, process, log):
    end = time.monotonic() + _PATIENCE
    while time.monotonic() < end and process.poll() is None:
        with suppress(httpx.HTTPError):
            httpx.get(f"http://127.0.0.1:{port}/health", timeout=5).raise_for_status()
            return
        time.sleep(0.2)
    raise RuntimeError(f"mlflow server does not come up: {log.read_text(errors='replace')[-2000:]}")

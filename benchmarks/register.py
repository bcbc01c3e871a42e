"""Registering 100 datasets of one small file in turn, against an S3 put and an MLflow `log_artifact` of each file.

Both sides are calls in a running Python process, with the same SeaweedFS. The `mlflow server` uses SQLite and local
files, and one run for all artifacts. Ours is the time until each dataset is acknowledged; the time until it is
anchored comes from its status, where the registry records each stage.

polyshare is slower, because a registration writes three objects and waits for the disk three times. The peer syncs no
object. The third object marks the database's position, so that the registry can refuse an older copy of its database.
These marks take about a fifth of the time. Threads gain little, because one Python process serves all functions of a
single machine.
"""

from __future__ import annotations

import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from benchmarks.measure import Row, median, percentile, row
from benchmarks.mlflow_peer import mlflow_server
from benchmarks.stack import Stack, s3_client, stack

DATASETS = 100
ROUNDS = 9
THREADS = 8
BYTES = 4096
_PATIENCE = 60.0  # seconds


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running:
        folder = Path(name)
        with mlflow_server(folder / "mlflow") as server:
            peer = _Peer(running, f"http://127.0.0.1:{server.port}")
            ours_seconds, peer_seconds, latencies, threaded = [], [], [], []
            for turn in range(ROUNDS + 1):
                files = _files(folder / f"{turn}", DATASETS if turn else 10)
                mine, waited = _ours(running, files)
                theirs = peer.put(files)
                at_once = _from_threads(running, _files(folder / f"threads-{turn}", len(files)))
                if turn:  # the first run loads lazy imports, for both
                    ours_seconds.append(mine)
                    peer_seconds.append(theirs)
                    latencies += waited
                    threaded.append(at_once)
    return [
        row(
            f"{DATASETS} datasets of one file registered, s (peer: S3 put + MLflow log_artifact)",
            median(ours_seconds),
            median(peer_seconds),
        ),
        row(f"the same from {THREADS} threads, s (peer: the same, in turn)", median(threaded), median(peer_seconds)),
        row("from request to ledger, p95 s", percentile(latencies, 0.95)),
    ]


def _ours(running: Stack, files: list[Path]) -> tuple[float, list[float]]:
    """Seconds until all are acknowledged, and for each the seconds from its request until it was anchored."""
    with running.client() as client:
        started = time.perf_counter()
        made = [(time.time(), client.add_dataset(file).id) for file in files]
        seconds = time.perf_counter() - started
        return seconds, [_anchored_at(client, asset) - requested for requested, asset in made]


def _from_threads(running: Stack, files: list[Path]) -> float:
    with running.client() as client, ThreadPoolExecutor(THREADS) as threads:
        started = time.perf_counter()
        *_, last = threads.map(client.add_dataset, files)
        seconds = time.perf_counter() - started
        _anchored_at(client, last.id)  # so that the next round starts on an idle registry
        return seconds


def _anchored_at(client: Any, asset: str) -> float:
    """Unix seconds, by this machine's clock."""
    end = time.monotonic() + _PATIENCE
    while True:
        stages = {stage.stage: stage.at for stage in client.status(asset).stages}
        if "anchored" in stages:
            return float(stages["anchored"])
        if time.monotonic() > end:
            raise RuntimeError(f"{asset} was not anchored in {_PATIENCE:.0f} s")
        time.sleep(0.1)


class _Peer:
    def __init__(self, running: Stack, url: str) -> None:
        os.environ.update(MLFLOW_HTTP_REQUEST_TIMEOUT="30", MLFLOW_ENABLE_ARTIFACTS_PROGRESS_BAR="false")
        import mlflow

        mlflow.set_tracking_uri(url)
        self._client = mlflow.MlflowClient()
        self._run = self._client.create_run(self._client.create_experiment("bench")).info.run_id
        self._s3, self._bucket = s3_client(running.s3()), running.bucket("bench")

    def put(self, files: list[Path]) -> float:
        started = time.perf_counter()
        for file in files:
            with file.open("rb") as body:
                self._s3.put_object(Bucket=self._bucket, Key=f"{file.parent.name}/{file.name}", Body=body)
            self._client.log_artifact(self._run, str(file), file.parent.name)
        return time.perf_counter() - started


def _files(folder: Path, count: int) -> list[Path]:
    folder.mkdir()
    files = [folder / f"{number:03d}.csv" for number in range(count)]
    for file in files:
        file.write_bytes(os.urandom(BYTES))
    return files

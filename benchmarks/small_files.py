"""A dataset of 10,000 files of 1 to 4 kB: against one tar file and one S3 request, and tools that send each file.

All sides are calls in one process, timed after their imports. The tools that send each file get 1,000 of the files
once, and their time is multiplied by ten. The changed files of the next version are neighbours.

Registering is slower than tar, because it also hashes each file, and writes the list of files and the journal.

`python -m benchmarks.small_files 1000000` reports the times, the memory and the database of a dataset of that many
files instead. It needs 10 GB of disk.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
import tarfile
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import sqlalchemy as sa

from benchmarks.measure import Cost, Row, cost, median, python, row
from benchmarks.mlflow_peer import mlflow_server
from benchmarks.stack import Stack, s3_client, stack
from polyshare.core.disk.folder import hash_sources, manifest_of
from polyshare.core.disk.progress import Silent

FILES, CHANGED = 10_000, 0.01
SAMPLE = 10  # the peers that send each file get one of so many
ROUNDS = 3


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running:
        work = Path(name)
        folder, store, bucket = work / "many", s3_client(running.s3()), running.bucket("bench")
        names = make(folder, FILES)
        with running.client() as client:
            client.add_dataset(names[0])  # loads lazy imports
            hashed, up, again, down, packed, unpacked = [], [], [], [], [], []
            for turn in range(ROUNDS):
                change(names, 1.0, turn)
                hashed.append(seconds(lambda: manifest_of(hash_sources(folder, Silent())).content_root))
                up.append(seconds(lambda: client.add_dataset(folder, name="many")))
                packed.append(seconds(lambda: _tar(folder, work / "many.tar", store, bucket)))
                down.append(seconds(lambda turn=turn: client.fetch("local/many", work / f"ours{turn}")))  # type: ignore[misc]
                unpacked.append(seconds(lambda turn=turn: _untar(work / f"tar{turn}", store, bucket)))  # type: ignore[misc]
                change(names, CHANGED, turn + ROUNDS)
                again.append(seconds(lambda: client.add_dataset(folder, name="many")))
        each = SAMPLE * seconds(lambda: _each(names[::SAMPLE], store, bucket))
        with mlflow_server(work / "mlflow") as server:
            logged = SAMPLE * _mlflow_seconds(f"http://127.0.0.1:{server.port}", folder / "0000")
    what = f"{FILES:,} files of 1 to 4 kB"
    first, hashing = median(up), median(hashed)
    return [
        row(f"registering {what}, s (peer: tar and one S3 put)", first, median(packed)),
        row(f"registering {what}, s (peer: boto3 upload_file of each, 10 threads, scaled from 1,000)", first, each),
        row(f"registering {what}, s (peer: MLflow log_artifacts, scaled from 1,000)", first, logged),
        row(f"fetching and verifying {what}, s (peer: one S3 get and untar)", median(down), median(unpacked)),
        row(
            "the next version with 1% of the files changed, after hashing, s (peer: the first version)",
            median(again) - hashing,
            first - hashing,
        ),
    ]


def seconds(act: Callable[[], object]) -> float:
    started = time.perf_counter()
    act()
    return time.perf_counter() - started


def make(folder: Path, count: int) -> list[Path]:
    """Files with random content, 1,000 in each folder."""
    random.seed(0)
    names = []
    for number in range(count):
        inner = folder / f"{number // 1000:04}"
        if number % 1000 == 0:
            inner.mkdir(parents=True)
        names.append(inner / f"{number:07}.bin")
        names[-1].write_bytes(random.randbytes(random.randrange(1000, 4000)))
    return names


def change(names: list[Path], share: float, turn: int) -> None:
    """Change this share of the files, which are neighbours."""
    for name in names[: int(len(names) * share)]:
        with name.open("r+b") as file:
            file.write(turn.to_bytes(8, "big"))


def _tar(folder: Path, file: Path, store: object, bucket: str) -> None:
    with tarfile.open(file, "w") as archive:
        archive.add(folder, "many")
    with file.open("rb") as body:
        store.put_object(Bucket=bucket, Key="many.tar", Body=body)  # type: ignore[attr-defined]


def _untar(folder: Path, store: object, bucket: str) -> None:
    body = store.get_object(Bucket=bucket, Key="many.tar")["Body"]  # type: ignore[attr-defined]
    with tarfile.open(fileobj=body, mode="r|") as archive:
        archive.extractall(folder, filter="data")


def _each(names: list[Path], store: object, bucket: str) -> None:
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda name: store.upload_file(str(name), bucket, f"each/{name.name}"), names))  # type: ignore[attr-defined]


def _mlflow_seconds(url: str, folder: Path) -> float:
    """The time of the upload alone, because the caller multiplies it."""
    os.environ.update(MLFLOW_HTTP_REQUEST_TIMEOUT="30", MLFLOW_ENABLE_ARTIFACTS_PROGRESS_BAR="false")
    import mlflow

    mlflow.set_tracking_uri(url)
    client = mlflow.MlflowClient()
    run = client.create_run(client.create_experiment("many")).info.run_id
    client.log_artifact(run, str(next(folder.iterdir())), "first")  # loads lazy imports
    return seconds(lambda: client.log_artifacts(run, str(folder)))


def large(count: int) -> None:
    """Print the figures of one dataset of `count` files."""
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running:
        folder = Path(name) / "many"
        names = make(folder, count)
        environ = {"POLYSHARE_CONFIG": str(running.layout.profile)}
        _show_peers(folder)
        _show("register", cost(_polyshare("dataset", "add", folder, "--name", "many"), environ), running)
        change(names, CHANGED, 1)
        _show(
            "next version, 1% changed", cost(_polyshare("dataset", "add", folder, "--name", "many"), environ), running
        )
        _show("fetch", cost(_polyshare("fetch", "local/many", "-o", Path(name) / "out"), environ), running)
        _show("verify", cost(_polyshare("verify", Path(name) / "out"), environ), running)


def _show_peers(folder: Path) -> None:
    """Print how long it takes to only write the files, and to only read and hash them. Then they are in the cache."""
    _shell(f"tar -C {folder} -cf {folder}.tar . && mkdir {folder}.copy")
    print(f"tar -x: {seconds(lambda: _shell(f'tar -C {folder}.copy -xf {folder}.tar')):.0f} s")
    _shell(f"rm -rf {folder}.copy {folder}.tar && sync")
    hashing = f"find {folder} -type f -print0 | xargs -0 -n 1000 -P {os.cpu_count()} sha256sum > {folder}.sums"
    _shell(hashing)
    print(f"sha256sum of each file, on all cores: {seconds(lambda: _shell(hashing)):.0f} s", flush=True)


def _shell(line: str) -> None:
    subprocess.run(["/bin/sh", "-c", line], check=True)


def _polyshare(*words: str | Path) -> list[str | Path]:
    return python("-m", "polyshare.cli", *words)


def _show(what: str, found: Cost, running: Stack) -> None:
    functions = max(
        process.memory_info().rss
        for process in psutil.process_iter()
        if "polyshare.stack.embedded.app:create" in _words(process)
    )
    engine = sa.create_engine(f"sqlite:///{running.layout.database}")
    with engine.connect() as connection:
        rows = connection.scalar(sa.text("SELECT count(*) FROM files"))
        size = connection.scalar(sa.text("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"))
    print(
        f"{what}: {found.wall:.0f} s, client's CPU {found.cpu:.0f} s; "
        f"memory: client {found.peak // 2**20} MiB, functions {functions // 2**20} MiB; "
        f"{rows} rows of files, database {size // 1024} KiB",
        flush=True,
    )


def _words(process: psutil.Process) -> list[str]:
    try:
        return process.cmdline()
    except psutil.Error:
        return []


if __name__ == "__main__":
    large(int(sys.argv[1]))

"""Registering, downloading and browsing through each interface: with few, many and large files, and with many versions.

The peer of a transfer is boto3 with eight threads, on the same store. It checks and syncs nothing. Only the command
line pays for the start of a process. A registration through the bucket includes the wait for the store's notification.
The peer of a request about many files or versions is the same request about a tenth of them. Each transfer runs once.

For one small file, a check against the ledger or the start of a process takes most of the time. The Hub's client
sends two requests for each file. MLflow's `search_model_versions` needs one request for each version.
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from benchmarks.measure import Row, row, seconds_of
from benchmarks.stack import Stack, s3_client, stack

FILES, VERSIONS = 90, 30  # a form can have at most 1,000 parts
CASES = {  # the number of files, and the bytes of each
    "one file of 4 kB": (1, 4000),
    "one file of 200 MB": (1, 200_000_000),
    f"{FILES:,} files of 4 kB": (FILES, 4000),
    f"{10 * FILES:,} files of 4 kB": (10 * FILES, 4000),
}
_THREADS = 8
_QUIET = {
    "HF_HUB_DISABLE_PROGRESS_BARS": "true",
    "HF_HUB_DISABLE_TELEMETRY": "true",
    "MLFLOW_ENABLE_ARTIFACTS_PROGRESS_BAR": "false",
    "MLFLOW_LOGGING_LEVEL": "ERROR",
}
_PATIENCE = 600.0  # seconds

Transfer = Callable[[str, Path], object]  # of the asset with this name, from or to this folder


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running, ExitStack() as opened:
        os.environ.update(_QUIET, XDG_CACHE_HOME=f"{name}/cache", HF_HOME=f"{name}/hub", HF_ENDPOINT=running.url("hf"))
        os.environ.update(MLFLOW_TRACKING_URI=f"sqlite:///{name}/mlflow.db", MLFLOW_REGISTRY_URI="polyshare:")
        doors, work = Doors(running, opened), Path(name)
        list(_transfers(doors, work / "warm", "", 1, 10))  # loads lazy imports
        rows = []
        for number, (case, sizes) in enumerate(CASES.items()):
            rows += _transfers(doors, work / f"case-{number}", case, *sizes)
        return [*rows, *_versions(doors, work)]


class Doors:
    """The clients of all interfaces."""

    def __init__(self, running: Stack, opened: ExitStack) -> None:
        import mlflow  # both libraries read their settings when they are imported
        from huggingface_hub import HfApi

        self.running = running
        self.client = opened.enter_context(running.client())
        self.web = opened.enter_context(running.web())
        self.hub = HfApi(running.url("hf"), running.profile.token)
        self.mlflow = mlflow.MlflowClient()
        self._artifacts = mlflow.artifacts.download_artifacts
        self._s3, self._bucket = s3_client(running.s3()), running.bucket("bench")

    def uploads(self) -> dict[str, Transfer]:
        return {
            "the command line": lambda name, folder: self.running.command("dataset", "add", folder, "--name", name),
            "Python": lambda name, folder: self.client.add_dataset(folder, name=name),
            "HTTP": self._post,
            "the bucket": self._drop,
            "Hugging Face": self._push,
            "MLflow": lambda name, folder: self.mlflow.create_model_version(f"local.{name}", str(folder)),
        }

    def downloads(self) -> dict[str, Transfer]:
        return {
            "the command line": lambda name, folder: self.running.command("fetch", f"local/{name}", "-o", folder),
            "Python": lambda name, folder: self.client.fetch(f"local/{name}", folder),
            "HTTP": lambda name, file: file.write_bytes(self.get("fetch_asset", f"local/{name}/archive.tar")),
            "the page": lambda name, file: file.write_bytes(self.get("page", f"assets/local/{name}/archive.tar")),
            "Hugging Face": lambda name, folder: self.hub.snapshot_download(f"local/{name}", local_dir=folder),
            "MLflow": lambda name, folder: self._artifacts(f"polyshare:/local/{name}@1", dst_path=str(folder)),
        }

    def requests(self, name: str) -> dict[str, Callable[[], object]]:
        """Requests about the model with this name, whose time can depend on its files or its versions."""
        return {
            "polyshare show": partial(self.running.command, "show", f"local/{name}"),
            "Client.list": partial(self.client.list, name=name),
            "Client.aliases": partial(self.client.aliases, f"local/{name}"),
            "Client.lineage": partial(self.client.lineage, f"local/{name}"),
            "GET of the document": partial(self.get, "fetch_asset", f"local/{name}"),
            "the asset's page": partial(self.get, "page", f"assets/local/{name}"),
            "list_repo_files": partial(self.hub.list_repo_files, f"local/{name}"),
            "list_repo_commits": partial(self.hub.list_repo_commits, f"local/{name}"),
            "get_registered_model": partial(self.mlflow.get_registered_model, f"local.{name}"),
            "search_model_versions": partial(self.mlflow.search_model_versions, f"name = 'local.{name}'"),
        }

    def get(self, function: str, path: str) -> bytes:
        return self.web.get(f"{self.running.url(function)}/{path}").raise_for_status().content

    def put_plainly(self, name: str, folder: Path, bucket: str = "") -> None:
        _each(folder, lambda file: self._s3.upload_file(str(file), bucket or self._bucket, f"{name}/{file.name}"))

    def get_plainly(self, name: str, source: Path, target: Path) -> None:
        def get(file: Path) -> None:
            body = self._s3.get_object(Bucket=self._bucket, Key=f"{name}/{file.name}")["Body"]
            (target / file.name).write_bytes(body.read())

        target.mkdir()
        _each(source, get)

    def _post(self, name: str, folder: Path) -> None:
        files = [("file", (file.name, file.read_bytes())) for file in folder.iterdir()]
        self.web.post(self.running.url("register_dataset") + "/", data={"name": name}, files=files).raise_for_status()

    def _drop(self, name: str, folder: Path) -> None:
        self.put_plainly(f"local/{name}", folder, "polyshare-inbox")
        self._s3.put_object(Bucket="polyshare-inbox", Key=f"local/{name}/_SUCCESS", Body=b"")
        end = time.monotonic() + _PATIENCE
        while not any(asset.state == "registered" for asset in self.client.list(name=name).assets):
            if time.monotonic() > end:
                raise RuntimeError(f"{name} was not registered")
            time.sleep(0.05)

    def _push(self, name: str, folder: Path) -> None:
        self.hub.create_repo(f"local/{name}")
        self.hub.upload_folder(repo_id=f"local/{name}", folder_path=folder)


def _transfers(doors: Doors, work: Path, case: str, count: int, size: int) -> Iterator[Row]:
    """Each interface gets new bytes, because neither the registry nor the client's cache repeats a transfer."""
    plain = _folder(work / "plain", count, size)
    peer = seconds_of(doors.put_plainly, work.name, plain)
    for number, (door, upload) in enumerate(doors.uploads().items()):
        ours = seconds_of(upload, f"{work.name}-up-{number}", _folder(work / f"up-{number}", count, size))
        yield row(f"registering {case} through {door}, s (peer: S3 puts)", ours, peer, is_noisy=True)
    peer = seconds_of(doors.get_plainly, work.name, plain, work / "plain-copy")
    for number, (door, download) in enumerate(doors.downloads().items()):
        name = f"{work.name}-down-{number}"
        *_, _ = doors.client.follow(doors.client.import_model(_folder(work / name, count, size), name=name).id)
        ours = seconds_of(download, name, work / f"{name}-copy")
        yield row(f"downloading {case} through {door}, s (peer: S3 gets)", ours, peer, is_noisy=True)


def _versions(doors: Doors, work: Path) -> Iterator[Row]:
    for name, count in (("few", VERSIONS), ("many", 10 * VERSIONS)):
        for number in range(count):
            last = doors.client.import_model(_folder(work / name / str(number), 1, 10), name=name)
        *_, _ = doors.client.follow(last.id)
    pairs = {
        f"{10 * FILES:,} files": ("case-3-down-0", "case-2-down-0"),
        f"{10 * VERSIONS:,} versions": ("many", "few"),
    }
    for what, names in pairs.items():
        large, small = map(doors.requests, names)
        for title in large:
            times = (min(seconds_of(side[title]) for _ in range(3)) for side in (large, small))
            yield row(f"{title}, {what}, s (peer: a tenth of them)", *times, is_noisy=True)


def _folder(folder: Path, count: int, size: int) -> Path:
    folder.mkdir(parents=True)
    for number in range(count):
        (folder / f"{number}.bin").write_bytes(os.urandom(size))
    return folder


def _each(folder: Path, work: Callable[[Path], object]) -> None:
    with ThreadPoolExecutor(_THREADS) as threads:
        list(threads.map(work, folder.iterdir()))

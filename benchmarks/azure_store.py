"""Registering and fetching 1 GiB on Azurite, against `upload_blob` and `download_blob` of Azure's SDK.

Each side is a new process, as a user starts it. The SDK uses eight connections, as polyshare does. Azurite runs on the
same cores as both sides. It handles each registered byte three times: the client sends it, the registry reads it,
and the registry stores it.

The memory is the peak of the functions' process, on a new registry for each size.
"""

from __future__ import annotations

import os
import shutil
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benchmarks.measure import Row, cost, median, python, row
from benchmarks.upload import GIB, ROUNDS, change_file, make_file
from harness.machines.machine import Machine, polyshare_command
from harness.servers.stores import ACCOUNT, ACCOUNT_KEY, emulating

_PEER = f"""
import sys
from azure.storage.blob import BlobClient

action, endpoint, path = sys.argv[1:]
credential = {{"account_name": "{ACCOUNT}", "account_key": "{ACCOUNT_KEY}"}}
blob = BlobClient(endpoint, "bench-inbox", "peer/blob/x", credential=credential, api_version="2026-02-06")
if action == "upload":
    with open(path, "rb") as file:
        blob.upload_blob(file, overwrite=True, max_concurrency=8)
else:
    with open(path, "wb") as file:
        blob.download_blob(max_concurrency=8).readinto(file)
"""


def run() -> list[Row]:
    times: dict[str, list[float]] = {"add": [], "upload": [], "fetch": [], "download": []}
    with _registry() as (machine, endpoint):
        file, copy = machine.home / "weights.bin", machine.home / "copy"
        make_file(file, GIB)
        for turn in range(ROUNDS):
            change_file(file, turn)
            times["add"].append(_command(machine, "dataset", "add", file, "--name", f"weights-{turn}"))
            times["upload"].append(cost(python("-c", _PEER, "upload", endpoint, file)).wall)
            times["fetch"].append(_command(machine, "fetch", f"local/weights-{turn}", "-o", copy))
            shutil.rmtree(copy)
            times["download"].append(cost(python("-c", _PEER, "download", endpoint, copy)).wall)
            copy.unlink()
    seconds = {name: median(values) for name, values in times.items()}
    return [
        row("s to register 1 GiB on Azurite (peer: the SDK's upload)", seconds["add"], seconds["upload"]),
        row("s to fetch 1 GiB from Azurite (peer: the SDK's download)", seconds["fetch"], seconds["download"]),
        row("the functions' peak MiB while they check 5 GiB (peer: 0.5 GiB)", _peak(5 * GIB), _peak(GIB // 2)),
    ]


@contextmanager
def _registry() -> Iterator[tuple[Machine, str]]:
    with (
        tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name,
        emulating("azurite", Path(name, "store")) as store,
        Machine(Path(name), **store.environ("bench")).running() as machine,
    ):
        yield machine, f"{store.origin}/{ACCOUNT}"


def _command(machine: Machine, *arguments: str | os.PathLike[str]) -> float:
    return cost([polyshare_command(), *map(str, arguments)], machine.environ).wall


def _peak(size: int) -> float:
    with _registry() as (machine, _):
        make_file(machine.home / "weights.bin", size)
        _command(machine, "dataset", "add", machine.home / "weights.bin", "--name", "weights")
        status = Path(f"/proc/{machine.state['pids']['functions']}/status").read_text()
    return int(status.partition("VmHWM:")[2].split()[0]) / 1024

"""The unmodified client of the Hugging Face Hub: `snapshot_download` against plain GETs from the same object store.

Each download runs in a process of its own with an empty cache; the start of the process is not counted.

The Hub's client sends two requests for each small file, and the peer sends one. `polyshare fetch` is much faster than
both. For the large file, most of the time is the client's own CPU time.
"""

from __future__ import annotations

import json
import os
import tempfile
from pathlib import Path
from typing import Any

from benchmarks.measure import Row, cost, median, python, reported, row
from benchmarks.small_files import FILES, make
from benchmarks.stack import Stack, s3_client, stack
from benchmarks.upload import GIB

THREADS = 8  # as snapshot_download has
DOWNLOAD = """
import json, os, sys, time
from huggingface_hub import snapshot_download
began = time.perf_counter()
snapshot_download(sys.argv[1], repo_type=sys.argv[2], local_dir=sys.argv[3])
print(json.dumps(time.perf_counter() - began))
"""
GET = """
import boto3, json, os, sys, time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
store, bucket, folder = boto3.client("s3", **json.loads(os.environ["S3"])), sys.argv[1], Path(sys.argv[2])
folder.mkdir(parents=True)
began = time.perf_counter()
listed = store.get_paginator("list_objects_v2").paginate(Bucket=bucket, Prefix=sys.argv[3])
keys = [found["Key"] for page in listed for found in page["Contents"]]
def get(key):
    with (folder / key.replace("/", "-")).open("wb") as file:
        for piece in store.get_object(Bucket=bucket, Key=key)["Body"].iter_chunks(2**20):
            file.write(piece)
with ThreadPoolExecutor(int(sys.argv[4])) as pool:
    list(pool.map(get, keys))
print(json.dumps(time.perf_counter() - began))
"""


def run() -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as name, stack() as running:
        work = Path(name)
        (work / "model").mkdir()
        with (work / "model" / "weights.bin").open("wb") as file:
            for _ in range(GIB // 2**24):
                file.write(os.urandom(2**24))
        names = make(work / "many", FILES)
        with running.client() as client:
            client.import_model(work / "model", name="large")
            client.add_dataset(work / "many", name="many")
        store, bucket = s3_client(running.s3()), running.bucket("bench")
        store.upload_file(str(work / "model" / "weights.bin"), bucket, "large/weights.bin")
        for one in names:
            store.put_object(Bucket=bucket, Key=f"many/{one.name}", Body=one.read_bytes())
        rows = []
        for what, kind, rounds in (("large", "model", 3), ("many", "dataset", 1)):
            ours = median(_ours(running, work, f"local/{what}", kind, turn) for turn in range(rounds))
            peer = median(_peer(running, work, bucket, what, turn) for turn in range(rounds))
            shown = "a model of 1 GiB" if what == "large" else f"{FILES:,} files of 1 to 4 kB"
            rows.append(row(f"snapshot_download of {shown}, s (peer: plain S3 GETs)", ours, peer, is_noisy=rounds == 1))
    return rows


def _ours(running: Stack, work: Path, name: str, kind: str, turn: int) -> float:
    environ = {"HF_ENDPOINT": running.url("hf"), "HF_TOKEN": running.profile.token, "HF_HOME": str(work / "cache")}
    environ |= {"HF_HUB_DISABLE_PROGRESS_BARS": "1"}
    found: Any = reported(cost(python("-c", DOWNLOAD, name, kind, work / f"ours-{kind}-{turn}"), environ))
    return float(found)


def _peer(running: Stack, work: Path, bucket: str, what: str, turn: int) -> float:
    environ = {"S3": json.dumps(running.s3())}
    command = python("-c", GET, bucket, work / f"peer-{what}-{turn}", f"{what}/", str(THREADS))
    found: Any = reported(cost(command, environ))
    return float(found)

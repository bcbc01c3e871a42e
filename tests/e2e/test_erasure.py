"""Erased data leaves all files of the data folder, and other assets stay whole."""

from __future__ import annotations

import json
import os
import secrets
import shutil
import signal
import time
from collections.abc import Iterator
from contextlib import suppress
from hashlib import sha256
from pathlib import Path

import pytest

from harness.access.planted import unzipped
from harness.machines.machine import PARTS, Machine, s3
from harness.waiting import wait_until
from polyshare.registry.catalogue.stages import ERASURE_COMPLETE, PURGED
from polyshare.stack.seaweedfs.weed import index_draft

pytestmark = pytest.mark.slow
PLACES = ("cell", "name", "field", "large", "inbox cell", "inbox name", "inbox folder", "inbox field", "log")

COPYING_PROGRAM = """
import os, pathlib
(table,) = pathlib.Path(os.environ["SM_CHANNEL_TRAIN"]).glob("*-7.csv")
pathlib.Path(table.name).write_text(table.read_text() * 2)
pathlib.Path("/opt/ml/model/weights").write_text("1")
"""


class Datasets:
    """An uploaded and an ingested dataset with random markers, which LevelDB's Snappy can't compress."""

    def __init__(self, machine: Machine, name: str) -> None:
        self.machine, self.names = machine, (f"local/{name}", f"local/{name}-in")
        marks = self.marks = {place: secrets.token_hex(16) for place in PLACES}
        folder = machine.home / name
        folder.mkdir()
        for number in range(120):  # a pack, and a compressed list
            (folder / f"{marks['name']}-{number}.csv").write_text(f"{number},{marks['cell']}\n" * 50)
        large = os.urandom(17 * 2**20) + marks["large"].encode()
        (folder / "large.bin").write_bytes(large)
        marks["digest"] = sha256(large).hexdigest()
        with machine.client() as client:
            client.add_dataset(folder, name=name, metadata={"patient": marks["field"]})
            key = client.inbox_credentials()
        self.inbox, self.bucket = s3(key), key.bucket
        self.key = f"{self.names[1]}/{marks['inbox folder']}/deep/{marks['inbox name']}.csv"
        self.inbox.put_object(Bucket=key.bucket, Key=self.key, Body=f"1,{marks['inbox cell']}\n" * 5000)
        marker = json.dumps({"metadata": {"patient": marks["inbox field"]}})
        self.inbox.put_object(Bucket=key.bucket, Key=f"{self.names[1]}/dataset.json", Body=marker)
        wait_until(lambda: '"registered"' in machine.polyshare("status", self.names[1], "--json", expect=None).stdout)
        with machine.client() as client:
            self.ids = [client.status(one).id for one in self.names]
        self.inbox.delete_object(Bucket=key.bucket, Key=f"{self.names[1]}/{marks['log']}")  # the store logs the key

    def train(self) -> None:
        marks = {place: secrets.token_hex(16) for place in ("output", "parameter")}
        (self.machine.home / "code").mkdir()
        program = f"print(mark := '{marks['output'][::-1]}'[::-1]); open('/opt/ml/model/weights', 'w').write(mark)"
        (self.machine.home / "code/train.py").write_text(program)
        with self.machine.client() as client:
            more = {"source": self.machine.home / "code", "parameters": {"p": marks["parameter"]}, "translate": False}
            model = client.add_model(dataset=self.ids[0], image="uv:sklearn", **more).id
            wait_until(lambda: client.status(model).finished, 300)
        self.marks |= marks
        self.ids.append(model)

    def copy_into_work_files(self) -> str:
        """Train a model that is not erased with the data. Returns its id."""
        (self.machine.home / "copy").mkdir()
        (self.machine.home / "copy/train.py").write_text(COPYING_PROGRAM)
        with self.machine.client() as client:
            source = self.machine.home / "copy"
            model = client.add_model(dataset=self.ids[0], image="uv:sklearn", source=source, translate=False).id
            wait_until(lambda: client.status(model).finished, 300)
        self.machine.polyshare("fetch", model, "--part", "work", "-o", "work")
        assert self.marks["cell"] in (self.machine.home / f"work/{self.marks['name']}-7.csv").read_text()
        return model

    def erase(self) -> None:
        with self.machine.client() as client:
            for asset in self.ids:
                client.erase(asset, confirm=asset)

    def reached(self, stage: str) -> bool:
        with self.machine.client() as client:
            return all(stage in [one.stage for one in client.status(asset).stages] for asset in self.ids)

    def found(self) -> dict[str, Path]:
        """A file of the data folder or the backup for each marker.

        Half of one is enough, since keys share their beginnings.
        """
        found = {}
        for path in (*self.machine.layout.data.rglob("*"), *self.machine.home.glob("backup/**/*")):
            with suppress(FileNotFoundError):
                for data in unzipped(path.read_bytes()) if path.is_file() else ():
                    halves = ((place, half) for place, mark in self.marks.items() for half in (mark[:16], mark[16:]))
                    found |= {place: path for place, half in halves if half.encode() in data}
        return found

    def check_whole(self) -> None:
        for number, name in enumerate(self.names):
            self.machine.polyshare("fetch", name, "-o", f"fetched-{number}")  # it checks all digests
        assert self.inbox.get_object(Bucket=self.bucket, Key=self.key)["Body"].read().count(b"\n") == 5000
        assert self.machine.json("status", self.names[1])["version"] == 1  # not ingested again


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    made = Machine(tmp_path)
    yield made
    made.clean()


@pytest.mark.parametrize(
    "crash", ["never", *(pytest.param(one, marks=pytest.mark.exhaustive) for one in ("after erase", "while purging"))]
)
def test_nothing_is_left_after_down(machine: Machine, crash: str) -> None:
    machine.up()
    kept, erased = Datasets(machine, "kept"), Datasets(machine, "erased")
    if crash == "never":
        erased.train()
        model = erased.copy_into_work_files()
        machine.polyshare("backup", "backup")
    assert erased.found().keys() == erased.marks.keys()
    erased.erase()
    assert not erased.reached(ERASURE_COMPLETE)
    if crash == "while purging":
        os.kill(machine.state["pid"], signal.SIGTERM)
        wait_until(index_draft(machine.layout).exists)
    if crash != "never":
        machine.kill("supervisor", *PARTS)
        machine.wait_until_dead()
    machine.polyshare("down")
    if crash == "never":
        machine.polyshare("backup", "backup")  # it replaces the earlier one
    assert erased.found() == {}
    index = machine.layout.volumes / "filerldb2"
    index.rename(index_draft(machine.layout))  # as after a kill between the two renames
    machine.up()
    assert erased.reached(ERASURE_COMPLETE)
    kept.check_whole()
    if crash == "never":
        machine.polyshare("fetch", model, "-o", "model")
        machine.polyshare("verify", "model")


def test_running_stack_completes_the_erasure_and_loses_no_write(machine: Machine) -> None:
    machine.environ |= {"POLYSHARE_HUNG_SECONDS": "0", "POLYSHARE_URL_SECONDS": "20"}
    machine.up()
    kept, erased = Datasets(machine, "kept"), Datasets(machine, "erased")
    saved = machine.layout.data / "saved" / "format-2"
    saved.mkdir(parents=True)
    unfinished = {"Bucket": kept.bucket, "Key": "local/later/file"}
    unfinished["UploadId"] = kept.inbox.create_multipart_upload(**unfinished)["UploadId"]
    etag = kept.inbox.upload_part(**unfinished, PartNumber=1, Body=b"begun before")["ETag"]
    newer = {"Bucket": kept.bucket, "Key": f"{erased.names[1]}/next/version.csv"}
    time.sleep(1)  # objects have their times in whole seconds
    kept.inbox.put_object(**newer, Body=b"newer")
    erased.erase()
    time.sleep(15)  # the purge waits until the URLs have expired
    written = []
    with machine.client() as client:

        def write() -> bool:
            (machine.home / "new.bin").write_bytes(os.urandom(100_000))
            written.append(client.add_dataset(machine.home / "new.bin").id)
            return erased.reached(PURGED)

        deadline = time.monotonic() + 180
        while not write():  # without a pause, so that the purge interrupts a write
            assert time.monotonic() < deadline, (machine.layout.log / "up.log").read_text()[-3000:]
        assert erased.found() == {}
        assert "saved/format-2" in (client.status(erased.ids[0]).stages[-1].detail or "")
        assert not erased.reached(ERASURE_COMPLETE)
        shutil.rmtree(saved)
        for asset in written:
            client.fetch(asset, machine.home / asset)
    wait_until(lambda: erased.reached(ERASURE_COMPLETE))
    kept.check_whole()
    kept.inbox.complete_multipart_upload(**unfinished, MultipartUpload={"Parts": [{"PartNumber": 1, "ETag": etag}]})
    assert kept.inbox.get_object(Bucket=kept.bucket, Key=unfinished["Key"])["Body"].read() == b"begun before"
    assert kept.inbox.get_object(**newer)["Body"].read() == b"newer"

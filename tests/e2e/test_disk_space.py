"""A full disk stops only uploads, and pruning frees space without interrupting anybody."""

from __future__ import annotations

import os
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import boto3
import httpx
import pytest
from botocore.config import Config
from botocore.exceptions import ClientError, ConnectionError, HTTPClientError

from harness.machines.machine import Machine
from harness.machines.small_disk import fill, mounted, mounted_ext4
from harness.waiting import wait_until
from polyshare.errors import PolyshareError, TooLarge
from polyshare.registry.store.disk import free_bytes
from polyshare.registry.store.volumes import list_volumes

pytestmark = pytest.mark.slow
MIB = 1024**2


class Device:
    """Uploads to the inbox, and never retries."""

    def __init__(self, machine: Machine) -> None:
        with machine.client() as client:
            key = client.inbox_credentials()
        self._bucket, self.sent = key.bucket, {}
        self._s3 = boto3.client(
            "s3",
            endpoint_url=key.endpoint,
            region_name=key.region,
            aws_access_key_id=key.access_key,
            aws_secret_access_key=key.secret_key,
            config=Config(retries={"total_max_attempts": 1}),
        )

    def send(self, size: int = 100) -> str:
        """Returns "sent", or the code of the failure."""
        key, body = f"local/meters/{len(self.sent)}", os.urandom(size)
        try:
            self._s3.put_object(Bucket=self._bucket, Key=key, Body=body)
        except ClientError as error:
            return error.response["Error"]["Code"]
        except (ConnectionError, HTTPClientError):
            return "no answer"
        self.sent[key] = body
        return "sent"

    def check_whole(self) -> None:
        for key, body in self.sent.items():
            assert self._s3.get_object(Bucket=self._bucket, Key=key)["Body"].read() == body


def add(machine: Machine, name: str, size: int) -> str:
    (machine.home / "data.bin").write_bytes(os.urandom(size))
    with machine.client() as client:
        return client.add_dataset(machine.home / "data.bin", name=name).id


def blob_bytes(machine: Machine) -> int:
    return sum(volume.size for volume in list_volumes(machine.layout.volumes) if "blobs" in volume.path.name)


@pytest.fixture
def small_disk(tmp_path: Path) -> Iterator[Machine]:
    with mounted(tmp_path / "data", 400), Machine(tmp_path).running() as machine:
        yield machine


@pytest.mark.exhaustive
def test_full_disk_stops_only_uploads_and_pruning_is_the_way_out(small_disk: Machine) -> None:
    machine, filler = small_disk, small_disk.layout.data / "filler"
    for size in (60 * MIB, 1000):
        add(machine, "old", size)
    recalled, device = add(machine, "recalled", 1000), Device(machine)
    with machine.client() as client:
        fill(filler, leave=30 * MIB)
        wait_until(lambda: device.send(MIB) == "AccessDenied", what="uploads to the inbox are not refused")
        with pytest.raises(TooLarge, match=r"disk is full: .* prune"):
            add(machine, "new", 1000)
        fill(filler)
        client.fetch("local/old@2", machine.home / "fetched")
        client.revoke(recalled, reason="wrong")
    ready = httpx.get(machine.state["url"].format(function="fetch_asset") + "/readyz", trust_env=False)
    assert (ready.status_code, "disk is full" in ready.text) == (200, True)

    machine.polyshare("down")
    fill(filler)
    assert "disk is full" in machine.polyshare("doctor", expect=1).stdout
    machine.up()
    assert device.send() == "AccessDenied"
    machine.polyshare("prune", "local/old", "--keep", "1", "--yes")
    wait_until(lambda: device.send() == "sent", what="the inbox stays closed")
    add(machine, "new", 1000)
    assert blob_bytes(machine) < MIB
    assert machine.json("status", recalled)["revoked"]
    device.check_whole()


def test_pruning_frees_the_space_and_interrupts_nobody(tmp_path: Path) -> None:
    with Machine(tmp_path, POLYSHARE_HUNG_SECONDS="0", POLYSHARE_URL_SECONDS="5").running() as machine:
        pruned = add(machine, "old", 8 * MIB)
        add(machine, "old", 1000)
        device, store, over = Device(machine), machine.state["pids"]["store"], threading.Event()

        def keep_sending() -> set[str]:
            outcomes = set()
            while not over.wait(0.05):
                outcomes.add(device.send())
            return outcomes

        with ThreadPoolExecutor(1) as pool:
            outcomes = pool.submit(keep_sending)
            try:
                machine.polyshare("prune", "local/old", "--keep", "1", "--yes")
                wait_until(lambda: blob_bytes(machine) < MIB, what="the space did not come back")
            finally:
                over.set()
        assert (outcomes.result(), machine.state["pids"]["store"]) == ({"sent"}, store)
        device.check_whole()
        machine.polyshare("fetch", "local/old@2", "-o", "kept")
        assert "it was pruned" in machine.polyshare("status", pruned).stdout

        machine.polyshare("erase", pruned, "--yes", pruned)
        with machine.client() as client:
            wait_until(lambda: client.status(pruned).erasure_complete, 180)


@pytest.mark.exhaustive
def test_a_disk_without_its_reserve_is_named(small_disk: Machine) -> None:
    recalled, filler = add(small_disk, "recalled", 1000), small_disk.layout.data / "filler"
    fill(filler, leave=MIB)
    os.truncate(small_disk.layout.volumes / "reserve", 0)
    fill(filler)
    with pytest.raises(PolyshareError, match=r"disk .*is full"):
        add(small_disk, "new", 1000)
    filler.unlink()
    small_disk.polyshare("revoke", recalled, "--reason", "wrong")


@pytest.fixture
def roomy_disk(tmp_path: Path) -> Iterator[Machine]:
    with mounted_ext4(tmp_path / "data", 50), Machine(tmp_path).running() as machine:
        yield machine


def test_recalls_work_after_a_program_has_claimed_all_space_at_once(roomy_disk: Machine) -> None:
    machine, filler = roomy_disk, roomy_disk.layout.data / "filler"
    recalled = [add(machine, "recalled", 1000) for _ in range(2)]
    with machine.client() as client:
        client.create_token("leaked")
        fill(filler)
        assert not client.revoke_token("leaked").tokens
        client.revoke(recalled[0], reason="wrong")
        machine.kill("store")  # SeaweedFS measures its disk at its start, and then only once a minute
        client.revoke(recalled[1], reason="wrong")
        assert all(client.status(asset).revoked for asset in recalled)
        with pytest.raises(TooLarge, match="disk is full"):
            add(machine, "new", 1000)
        filler.unlink()
        wait_until(lambda: free_bytes(str(machine.layout.volumes)))
        add(machine, "new", 1000)


@pytest.mark.exhaustive
def test_recall_on_a_disk_that_was_claimed_during_a_stop_reaches_the_journal(roomy_disk: Machine) -> None:
    machine, filler = roomy_disk, roomy_disk.layout.data / "filler"
    recalled = add(machine, "recalled", 1000)
    machine.polyshare("down")
    fill(filler)
    machine.up()
    machine.polyshare("fetch", recalled, "-o", "fetched")
    machine.polyshare("revoke", recalled, "--reason", "wrong")
    machine.polyshare("down")
    filler.unlink()
    for path in machine.layout.data.glob(f"{machine.layout.database.name}*"):
        path.unlink()
    machine.polyshare("rebuild")
    machine.up()
    assert machine.json("status", recalled)["revoked"]

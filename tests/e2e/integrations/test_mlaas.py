"""`mlaas` at the root of a running stack: a client with a .netrc, the inbox through boto3, and multipart files."""

from __future__ import annotations

import hashlib
import json
import subprocess
import time
from pathlib import Path
from typing import Any

import boto3
import pytest
import requests

from harness.machines.machine import Machine
from harness.machines.packages import python
from polyshare.core.domain.hashing import SMALLEST_PART

pytestmark = pytest.mark.slow
SECONDS = 60
BIG = bytes(range(256)) * (SMALLEST_PART // 256) * 2 + b"and a bit"


class Original:
    """A client of the original platform, with its credentials in .netrc."""

    def __init__(self, stack: Machine, monkeypatch: pytest.MonkeyPatch) -> None:
        profile = json.loads(stack.layout.profile.read_text())
        self.url = profile["url"].removesuffix("/{function}")
        netrc = stack.home / ".netrc"
        netrc.write_text(f"machine 127.0.0.1 login any password {profile['token']}\n")
        netrc.chmod(0o600)
        monkeypatch.setenv("NETRC", str(netrc))
        keys = stack.json("inbox", "credentials")
        self.bucket, self.organisation = keys["bucket"], keys["prefix"].rstrip("/")
        self.s3: Any = boto3.client(
            "s3",
            endpoint_url=keys["endpoint"],
            region_name=keys["region"],
            aws_access_key_id=keys["access_key"],
            aws_secret_access_key=keys["secret_key"],
        )

    def ask(self, method: str, path: str, **more: Any) -> requests.Response:
        return requests.request(method, self.url + path, timeout=SECONDS, **more)

    def drop(self, announced: bytes, data: bytes) -> tuple[str, Any]:
        """Reserve a dataset, upload it and wait for the result; return its id and status."""
        body = {"organization_id": self.organisation, "samples_dimension": 1}
        body |= {"hash": hashlib.sha256(announced).hexdigest()}
        dataset = self.ask("POST", "/dataset", json=body).json()["dataset_id"]
        self.s3.put_object(Bucket=self.bucket, Key=f"{self.organisation}/{dataset}/data.bin", Body=data)
        return dataset, self.wait(dataset)

    def wait(self, asset: str) -> Any:
        deadline = time.monotonic() + SECONDS
        while True:
            token = requests.utils.get_netrc_auth(self.url)[1]  # type: ignore[index]
            header = {"Authorization": f"Bearer {token}"}
            status = requests.get(f"{self.url}/query_status/{asset}", headers=header, timeout=SECONDS, auth=_no_auth)
            found = status.json()
            if found["finished"] or time.monotonic() > deadline:
                return found
            time.sleep(0.2)


def _no_auth(request: requests.PreparedRequest) -> requests.PreparedRequest:
    return request


@pytest.fixture
def client(stack: Machine, monkeypatch: pytest.MonkeyPatch) -> Original:
    return Original(stack, monkeypatch)


@pytest.mark.exhaustive
def test_multipart_dataset_is_uploaded_to_the_inbox_and_downloaded(client: Original, tmp_path: Path) -> None:
    dataset, status = client.drop(BIG, BIG)
    assert status["state"] == "registered", status
    answer = client.ask("GET", f"/dataset/{dataset}")
    assert hashlib.sha256(answer.content).digest() == hashlib.sha256(BIG).digest()
    query = {"res_hash": hashlib.sha256(BIG).hexdigest(), "type": "dataset"}
    verified = client.ask("POST", f"/contract/{status['address']}/verify", params=query).json()
    assert verified["verified"], verified


def test_sha256_of_a_multipart_file_is_enforced(client: Original) -> None:
    _, status = client.drop(BIG, BIG[:-1] + b"T")
    assert status["state"] == "failed"
    assert hashlib.sha256(BIG).hexdigest() in status["reason"]


def test_large_model_is_uploaded_and_downloaded(client: Original) -> None:
    body = {"developer_id": 1, "organization_id": client.organisation, "hash": hashlib.sha256(BIG).hexdigest()}
    model = client.ask("POST", "/model/unverified", json=body).json()["model_id"]
    stored = client.ask("PUT", f"/model/{model}", files={"model": ("model.bin", BIG)})
    assert stored.status_code == 200, stored.text
    assert client.ask("GET", f"/model/{model}").content == BIG
    status = client.wait(model)
    found = client.ask("GET", f"/contract/model_unverified/{status['address']}").json()["contract"]
    assert (found["id"], found["anchored"]) == (model, True)


def test_mlaas_keeps_other_routes_and_unknown_paths_return_404(client: Original) -> None:
    assert client.ask("GET", "/prove/trust-root", auth=_no_auth).status_code == 200
    assert client.ask("GET", "/", allow_redirects=False, auth=_no_auth).status_code in (302, 307)
    nothing = client.ask("GET", "/nothing/here")
    assert (nothing.status_code, nothing.headers["content-type"]) == (404, "application/problem+json")


# The original platform's client, every call of it. Each program prints one line.
ORIGINAL = """
import hashlib, sys
from mlaas_sdk.clients import BlockchainClient, SharingClient, TrainingClient
from mlaas_sdk.models import DatasetContract, ModelContract, ModelContractUnverified

url, organisation, file, *ids = sys.argv[1:]
sharing, training, ledger = SharingClient(url), TrainingClient(url), BlockchainClient(url)
data = open(file, "rb").read()
digest = hashlib.sha256(data).hexdigest()
dataset = DatasetContract(organization_id=organisation, samples_dimension="[150, 2]", size_bytes=len(data), hash=digest)
unverified = ModelContractUnverified(developer_id="dora", organization_id=organisation, hash=digest)

def check(kind, payload):
    address = ledger.deploy_contract(kind, payload)
    ledger.verify_contract(address, digest)
    read = ledger.read_contract(kind, address).dict()
    assert read.pop("hash", digest).endswith(digest)
    assert read == payload.dict(exclude={"hash"}), read
"""
RESERVE = "print(sharing.add_dataset(dataset))"
TRAIN = """
assert sharing.get_dataset(ids[0]).content == data
check("dataset", dataset)
imported = sharing.add_model_unverified(unverified)
sharing.update_model(imported, file)
assert sharing.get_model(imported).content == data
assert sharing.get_model_metadata(imported).model_params.developer_id == "dora"
check("model_unverified", unverified)
parameters = {"developer_id": "dora", "organization_id": organisation, "train_image": "uv:sklearn"}
model = sharing.add_model(ModelContract(model_params=parameters, data_params={"dataset_id": ids[0]}))
training.train_model(model, {"target": "label"})
print(model)
"""
READ = """
model = sharing.get_model_metadata(ids[1])
assert (model.data_params.dataset_id, model.model_params.developer_id) == (ids[0], "dora")
assert sharing.get_model(ids[1]).content
check("model", model)
print(model.model_params.train_image)
"""


def test_every_call_of_the_original_client_works(client: Original, stack: Machine, tmp_path: Path) -> None:
    interpreter, file = python("original"), tmp_path / "rows.csv"
    file.write_text("a,b,label\n" + "".join(f"{n},{n % 7},{'high' if n > 70 else 'low'}\n" for n in range(150)))

    def run(program: str, *ids: str) -> str:
        command = [interpreter, "-c", ORIGINAL + program, client.url, client.organisation, file, *ids]
        done = subprocess.run(command, env=stack.environ, capture_output=True, text=True, timeout=120, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    dataset = run(RESERVE)
    client.s3.upload_file(str(file), client.bucket, f"{client.organisation}/{dataset}/rows.csv")
    assert client.wait(dataset)["state"] == "registered"
    model = run(TRAIN, dataset)
    assert client.wait(model)["state"] == "trained"
    assert run(READ, dataset, model).startswith("uv:sklearn@sha256:")

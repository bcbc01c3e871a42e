"""The platform moves from SeaweedFS to Azurite, as in docs/stores.md (`make test-store-move`).

The deployment can't use its store afterwards, so this runs alone. Azurite listens at the image registry's address,
which must be one of this machine. It has no TLS, so the client refuses its URLs, and only the pods use it.
"""

import os
import subprocess

import httpx
import pytest

from harness.cluster.world import get, kubectl, wait
from harness.paths import BIN, ROOT
from harness.servers.stores import ACCOUNT, ACCOUNT_KEY, emulating
from tests.infra.platform.deployment import HOST, NAMESPACE, forwarded


@pytest.fixture
def azurite(deployment, tmp_path):
    host = deployment.registry.host.partition(":")[0]
    with emulating("azurite", tmp_path / "azurite", host=host) as emulator:
        yield emulator


def copy_buckets(deployment, endpoint):
    keys = deployment.secrets / "polyshare-store"
    with forwarded("service/store", 8333) as port:
        remotes = {
            "OLD_TYPE": "s3",
            "OLD_PROVIDER": "SeaweedFS",
            "OLD_ENDPOINT": f"http://127.0.0.1:{port}",
            "OLD_ACCESS_KEY_ID": (keys / "access_key").read_text().strip(),
            "OLD_SECRET_ACCESS_KEY": (keys / "secret_key").read_text().strip(),
            "NEW_TYPE": "azureblob",
            "NEW_ENDPOINT": endpoint,
            "NEW_ACCOUNT": ACCOUNT,
            "NEW_KEY": ACCOUNT_KEY,
        }
        environ = {"PATH": os.defpath} | {f"RCLONE_CONFIG_{name}": value for name, value in remotes.items()}
        for bucket in ("polyshare-blobs", "polyshare-journal"):
            subprocess.run([BIN / "rclone", "copy", f"old:{bucket}", f"new:{bucket}"], env=environ, check=True)
        subprocess.run([BIN / "rclone", "mkdir", "new:polyshare-inbox"], env=environ, check=True)


def test_files_stay_and_a_training_runs_after_the_move(deployment, user, azurite):
    dataset = user.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "moved")["id"]
    user.verified(dataset)
    endpoint = f"{azurite.origin}/{ACCOUNT}"
    copy_buckets(deployment, endpoint)
    kubectl("-n", NAMESPACE, "create", "secret", "generic", "store-key", f"--from-file=key={azurite.key_file}")
    deployment.apply(f'-var=store={{url="az://{ACCOUNT}/polyshare?endpoint={endpoint}", key_secret="store-key"}}')

    wait(lambda: not get("-n", NAMESPACE, "pods", "-l", "app=store")["items"], 120)
    claims = get("-n", NAMESPACE, "persistentvolumeclaims")["items"]
    assert any("store" in claim["metadata"]["name"] for claim in claims)
    kubectl("-n", NAMESPACE, "rollout", "status", "deployment/gateway", "--timeout=110s")
    wait(lambda: user.polyshare("list", expect=None).returncode == 0, 120)  # the forwarded port had an old pod
    url = f"https://{HOST}/fetch_asset/{dataset}/files/train/digits.csv"
    answer = httpx.get(url, headers={"Authorization": f"Bearer {deployment.token()}"}, timeout=120)
    assert answer.content == (ROOT / "examples/digits/train/digits.csv").read_bytes()
    options = "--dataset", dataset, "--image", "uv:sklearn", "--no-translate"
    status = user.until(user.json("model", "add", *options)["id"], "trained", "failed")
    assert status["state"] == "trained", status
    found = user.on_cluster("check")
    assert found["objects"] > 0
    assert not found["damage"]

"""A delivery's image with skopeo, a container registry on loopback, and KServe's downloader."""

import hashlib
import json
import shutil
import subprocess

import httpx
import pytest

from harness.machines.packages import python
from harness.servers.http_server import free_port
from harness.waiting import wait_until
from harness.worlds.sites import PRODUCTION, two_sites
from polyshare.verify import verify

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.skipif(
        not (shutil.which("skopeo") and shutil.which("docker-registry")), reason="needs skopeo and docker-registry"
    ),
]

DOWNLOAD = """
import platform, sys
from kserve_storage import Storage
platform.machine = lambda: sys.argv[1]
Storage.download(*sys.argv[2:])
"""


@pytest.fixture
def registry(tmp_path):
    address = f"127.0.0.1:{free_port()}"
    storage = {"filesystem": {"rootdirectory": str(tmp_path / "images")}}
    (tmp_path / "registry.yml").write_text(
        json.dumps({"version": "0.1", "storage": storage, "http": {"addr": address}})
    )

    def answers():
        try:
            return httpx.get(f"http://{address}/v2/", trust_env=False).is_success
        except httpx.TransportError:
            return False

    with subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"]) as process:
        try:
            wait_until(answers)
            yield address
        finally:
            process.terminate()


def skopeo(*arguments):
    return subprocess.run(["skopeo", "--insecure-policy", *arguments], check=True, stdout=subprocess.PIPE).stdout


def test_skopeo_pushes_the_image_and_kserve_downloads_the_delivery(registry, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with two_sites(tmp_path) as sites:
        image = sites.origin.client().deliver(PRODUCTION, tmp_path / "image", oci=True)
    pushed = f"docker://{registry}/late:1"
    skopeo("copy", "--all", "--preserve-digests", "--dest-tls-verify=false", f"oci:{image.folder}", pushed)
    index = skopeo("inspect", "--raw", "--tls-verify=false", pushed)
    assert f"sha256:{hashlib.sha256(index).hexdigest()}" == image.digest

    environ = {"KSERVE_OCI_INSECURE_REGISTRY": "true", "NO_PROXY": "*", "HOME": str(tmp_path)}
    for processor in ("x86_64", "aarch64"):
        folder = tmp_path / processor
        command = [python("kserve-storage"), "-c", DOWNLOAD, processor, f"oci://{registry}/late:1", folder]
        subprocess.run(command, env=environ, check=True, timeout=120)
        assert verify(folder, sites.origin.root).summary == "VERIFIED"

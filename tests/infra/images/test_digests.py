"""Somebody else's build of the same sources has the same digest (`make test-images`)."""

import os
import shutil
import subprocess

import pytest

from harness.paths import ROOT

NOT_SOURCES = (".git", ".make", ".venv*", ".*_cache", "node_modules")

pytestmark = pytest.mark.skipif(not shutil.which("podman"), reason="there is no podman on PATH")


@pytest.mark.parametrize("image", ["serve", "uv:translator-onnx"])
def test_the_digest_does_not_depend_on_the_path_of_the_checkout(image, tmp_path):
    elsewhere = tmp_path / "checkout"
    shutil.copytree(ROOT, elsewhere, symlinks=True, ignore=shutil.ignore_patterns(*NOT_SOURCES))
    (elsewhere / ".venv").symlink_to(ROOT / ".venv")
    assert built_digest(elsewhere, image) == built_digest(ROOT, image)


def built_digest(checkout, image):
    environ = os.environ | {"ENGINE": "podman"}
    environ.pop("VIRTUAL_ENV", None)  # uv would prefer its Python to the checkout's
    digest = subprocess.check_output([checkout / "infra/images/build.sh", image], env=environ, text=True)
    subprocess.run(["podman", "rmi", f"polyshare-{image.replace(':', '-')}:built"], check=True, capture_output=True)
    assert digest.startswith("sha256:")
    return digest

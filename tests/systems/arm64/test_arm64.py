"""The client, the verifier and the predictor on arm64, under emulation: `make test-arm64`.

It needs Debian's packages qemu-user-static and mmdebstrap, which downloads Debian's Python for arm64.
"""

import json
import shutil
import subprocess

import pytest

from harness.paths import BIN, ROOT
from harness.worlds.served_model import LABELS, PROBABILITIES, REF, ROWS, late_registry

# Without this description of the emulated processor, ONNX Runtime reads that of the real one, and crashes.
CPUINFO = """processor\t: 0
Features\t: fp asimd evtstrm aes pmull sha1 sha2 crc32 cpuid
CPU implementer\t: 0x41
CPU architecture: 8
CPU variant\t: 0x0
CPU part\t: 0xd08
CPU revision\t: 3
"""
PREDICT = """
import json, platform, sys, polyshare
model, rows = polyshare.load(sys.argv[1]), json.loads(sys.argv[2])
print(json.dumps([platform.machine(), model.predict(rows).records(), model.predict(rows[0]).records()]))
"""


@pytest.fixture(scope="module")
def emulated():
    """The command that runs Python for arm64, and its variables. It has the packages of the extra `predict`."""
    for program in ("qemu-aarch64-static", "mmdebstrap"):
        if shutil.which(program) is None:
            pytest.skip(f"there is no {program}: install qemu-user-static and mmdebstrap")
    system, site = ROOT / ".make/arm64/system", ROOT / ".make/arm64/site"
    if not (system / "proc/cpuinfo").exists():
        shutil.rmtree(system, ignore_errors=True)
        system.mkdir(parents=True)
        # For an ordinary user, mmdebstrap would give a folder to a subordinate user ID. An archive has no such problem.
        extract = ["mmdebstrap", "--arch=arm64", "--variant=extract", "--include=python3,libstdc++6", "bookworm", "-"]
        archive = subprocess.run(extract, stdout=subprocess.PIPE, check=True).stdout
        subprocess.run(["tar", "--extract", "--exclude=./dev", "--directory", system], input=archive, check=True)
        (system / "proc").mkdir(exist_ok=True)
        (system / "proc/cpuinfo").write_text(CPUINFO)
    platform = ["--python-version", "3.11", "--python-platform", "aarch64-manylinux_2_36", "--only-binary", ":all:"]
    install = [BIN / "uv", "pip", "sync", "-q", "--target", site, *platform, "--require-hashes"]
    subprocess.run([*install, ROOT / "requirements/serve.txt"], check=True)
    emulator = shutil.which("qemu-aarch64-static")  # it runs without our PATH
    command = [emulator, "-cpu", "cortex-a72", "-L", system, system / "usr/bin/python3.11"]
    return command, {"PYTHONHOME": str(system / "usr"), "PYTHONPATH": f"{site}:{ROOT / 'shared'}"}


def test_model_is_fetched_verified_and_gives_the_answers_of_x86(emulated, tmp_path):
    command, environ = emulated
    with late_registry(tmp_path) as late:

        def python(*arguments, expect=0):
            done = subprocess.run(
                [*command, *arguments], cwd=tmp_path, env=environ | late.environ, capture_output=True, text=True
            )
            assert done.returncode == expect, done.stdout + done.stderr
            return done.stdout

        python("-m", "polyshare.cli", "fetch", REF)
        assert python("-m", "polyshare.cli", "verify", "late", "--offline").startswith("VERIFIED")
        machine, records, single = json.loads(python("-c", PREDICT, REF, json.dumps(ROWS)))
        late.revoke(1)
        assert python("-m", "polyshare.cli", "verify", "late", expect=1).startswith("REVOKED")
    assert (machine, [row["label"] for row in records], single) == ("aarch64", LABELS, records[:1])
    assert [row["probabilities"]["yes"] for row in records] == pytest.approx(PROBABILITIES[:, 1], abs=1e-12)

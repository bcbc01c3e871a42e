"""docs/http.md as written, and large bodies, with curl on a real registry."""

import hashlib
import json
import platform
import random
import re
import subprocess
import sys
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.paths import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.timeout(900)]
BLOCKS = re.findall(r"^```sh\n(.*?)^```", (ROOT / "docs/http.md").read_text(), re.MULTILINE | re.DOTALL)


@pytest.fixture(scope="module")
def machine(tmp_path_factory):
    machine = Machine(tmp_path_factory.mktemp("curl"))
    (machine.home / "examples").symlink_to(ROOT / "examples")
    (machine.home / ".curlrc").write_text("fail\nsilent\nshow-error\nnoproxy=*\n")
    with machine.running():
        yield machine


def shell(machine, script):
    script = BLOCKS[0].replace("http://127.0.0.1:8080", machine.state["url"].removesuffix("/{function}")) + script
    script = script.replace("--python-version 3.11", "--python-version {}.{}".format(*sys.version_info))
    script = script.replace("_x86_64", f"_{platform.machine()}")
    environ = machine.environ | {"PATH": f"{Path(sys.executable).parent}:{machine.environ['PATH']}"}  # for pip
    done = subprocess.run(["sh", "-euc", script], cwd=machine.home, env=environ, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def test_the_guide_works_as_written(machine):
    assert BLOCKS[1].count("curl ") == 5
    assert re.findall("[A-Z ]*VERIFIED", shell(machine, "".join(BLOCKS[1:]))) == ["VERIFIED"] * 2
    assert (machine.home / "onnx/certificate.json").is_file()
    assert (machine.home / "signature.json").read_bytes() == (machine.home / "forest/signature.json").read_bytes()
    assert "7 proven" in machine.polyshare("verify", "forest", "--offline").stdout
    with machine.client() as client:
        assert client.document("local/forest").request.request["parameters"] == {"estimator": "random_forest"}
        assert [*client.follow("local/own")][-1].state == "trained"
        assert [*client.follow("local/extended")][-1].state == "trained"
        run = client.document("local/extended").result.run["predicate"]["buildDefinition"]["internalParameters"]
        assert "humanize" in [wheel["name"] for wheel in run["wheels"]]
        same = client.add_dataset(ROOT / "examples/digits", name="same")
        assert client.document(same.id).content.root == client.document("local/split").content.root


@pytest.mark.exhaustive
def test_a_program_imports_the_wheels_of_the_guide_and_runs_their_scripts(machine):
    (machine.home / "train.py").write_text(
        "import jmespath, subprocess\n"
        "subprocess.run(['jp.py', 'a'], input=b'{\"a\": 1}', stdout=open('/opt/ml/model/a', 'w'), check=True)\n"
    )
    download = next(line for line in "".join(BLOCKS).splitlines() if line.startswith("pip download"))
    script = f"""
        curl -H "$AUTH" -F name=any -F file=@digits.csv $URL/register_dataset/
        echo jmespath > requirements.txt; {download}; tar -czf wheels.tar.gz wheels
        curl -H "$AUTH" -F name=script -F dataset=local/any -F image=uv:sklearn -F translate=false \\
            -F source=@train.py -F wheels=@wheels.tar.gz $URL/register_model/
        polyshare status local/script --follow >&2
        curl -H "$AUTH" -O $URL/fetch_asset/local/script/files/a
    """
    shell(machine, script)
    assert (machine.home / "a").read_text().strip() == "1"


@pytest.mark.exhaustive
def test_a_large_form_needs_little_memory_and_no_disk(machine):
    data = random.Random(0).randbytes(3_000_001) * 100
    (machine.home / "large").write_bytes(data)
    shell(machine, 'curl -H "$AUTH" -F file=@digits.csv $URL/register_dataset')
    functions = machine.part("functions")
    before, written = functions.memory_info().rss, functions.io_counters().write_bytes
    chunked = "-H 'Transfer-Encoding: chunked'"
    sent = json.loads(shell(machine, f'curl -H "$AUTH" {chunked} -F file=@large $URL/register_dataset'))
    peak = int(re.search(r"VmHWM:\s+(\d+)", Path(f"/proc/{functions.pid}/status").read_text())[1]) * 1024
    assert peak - before < len(data) / 2
    assert functions.io_counters().write_bytes - written < len(data) / 10
    (machine.home / "large").write_bytes(data[:12345])
    shell(machine, f'curl -H "$AUTH" -C - -O $URL/fetch_asset/{sent["id"]}/files/large')
    assert hashlib.sha256((machine.home / "large").read_bytes()).digest() == hashlib.sha256(data).digest()
    machine.polyshare("fetch", sent["id"], "-o", "fetched")  # which checks the digests of the parts


def test_the_archive_of_a_packed_dataset_verifies_offline(machine):
    for number in range(150):
        file = machine.home / "many" / ("ü" * 60) / f"{number} %.txt"
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text("x" * number)
    machine.polyshare("dataset", "add", "many", "--name", "many")
    shell(machine, 'mkdir out; curl -H "$AUTH" --retry 30 $URL/fetch_asset/local/many/archive.tar | tar -x -C out')
    assert "150 files" in machine.polyshare("verify", "out", "--offline").stdout
    (machine.home / "out" / ("ü" * 60) / "1 %.txt").write_text("y")
    machine.polyshare("verify", "out", "--offline", expect=1)

"""Clients that other people's generators make from the served OpenAPI document perform the five steps."""

import os
import shutil
import subprocess
import tarfile
from pathlib import Path

import httpx
import pytest

from harness.machines import packages
from harness.machines.machine import Machine
from harness.paths import ROOT

pytestmark = pytest.mark.exhaustive
STEPS, TABLE = Path(__file__).with_name("generated_clients"), ROOT / "examples/digits/test/digits.csv"
NODE, MODULES = ROOT / ".venv/bin/node", ROOT / "node_modules"
RUN_STEPS = """
import { openAsBlob, writeFileSync } from "node:fs";
import { steps } from "./steps.mts";
const [url, token, table] = process.argv.slice(1);
for (const [name, bytes] of Object.entries(await steps(url, token, await openAsBlob(table)))) {
  writeFileSync(name, new Uint8Array(bytes));
}
"""


def run(folder, *command, **environ):
    done = subprocess.run(command, cwd=folder, env=os.environ | environ, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout + done.stderr


def with_python(folder, *arguments):
    python = packages.python("generator")
    (folder / "config.yml").write_text("post_hooks: []")  # no formatting
    generate = "generate", "--path", "api.json", "--output-path", "made", "--meta", "none", "--config", "config.yml"
    assert "warning" not in run(folder, python, "-m", "openapi_python_client", *generate).lower()
    run(folder, python, STEPS / "steps.py", *arguments, PYTHONPATH=str(folder))


def with_typescript(folder, *arguments):
    shutil.copy(STEPS / "steps.mts", folder)
    (folder / "node_modules").symlink_to(MODULES)
    run(folder, NODE, MODULES / ".bin/openapi-typescript", "api.json", "--output", "api.ts")
    options = ["--strict", "--noEmit", "--allowImportingTsExtensions", "--target", "es2022", "--module", "preserve"]
    run(folder, NODE, MODULES / ".bin/tsc", *options, "--skipLibCheck", "steps.mts")
    run(folder, NODE, "--input-type=module", "--eval", RUN_STEPS, *arguments)


def test_generated_clients_perform_the_five_steps(tmp_path):
    with Machine(tmp_path).running() as machine:
        url = machine.state["url"].removesuffix("/{function}")
        token = machine.polyshare("token", "print").stdout.strip()
        for perform in (with_python, with_typescript):
            folder = tmp_path / perform.__name__
            folder.mkdir()
            (folder / "api.json").write_bytes(httpx.get(f"{url}/openapi.json").content)
            perform(folder, url, token, TABLE)
            with tarfile.open(folder / "model.tar") as model, tarfile.open(folder / "onnx.tar") as onnx:
                assert "signature.json" in model.getnames()
                onnx.extractall(folder / "onnx", filter="data")
            assert "VERIFIED" in machine.polyshare("verify", str(folder / "onnx")).stdout

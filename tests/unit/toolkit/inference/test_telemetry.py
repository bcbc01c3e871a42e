"""The telemetry of ONNX Runtime is off before polyshare imports it."""

import os
import re
import subprocess
import sys

import pytest

from harness.paths import ROOT

# It ends before ONNX Runtime starts, so that a failure reports nothing either.
PROGRAM = """
import os, sys

def stop(event, arguments):
    if event == "import" and arguments[0] == "onnxruntime":
        print(os.environ.get("ORT_DISABLE_TELEMETRY"), flush=True)
        os._exit(0)

sys.addaudithook(stop)
import {}
"""


def value_at_import(module, **stated):
    environ = {name: value for name, value in os.environ.items() if name != "ORT_DISABLE_TELEMETRY"}
    command = [sys.executable, "-c", PROGRAM.format(module)]
    return subprocess.check_output(command, env=environ | stated, text=True, timeout=60).strip()


@pytest.mark.parametrize("module", ["polyshare.toolkit.inference.predictor", "polyshare.client.mlflow_model"])
def test_telemetry_is_off_at_the_import(module):
    assert value_at_import(module) == "1"


def test_users_own_value_stays():
    assert value_at_import("polyshare.toolkit.inference.session", ORT_DISABLE_TELEMETRY="0") == "0"


def test_no_other_package_imports_onnx_runtime():
    library = ROOT / "shared" / "polyshare"
    imports = re.compile(r"(?m)^\s*(import|from) onnxruntime")
    files = (path.relative_to(library) for path in library.rglob("*.py") if imports.search(path.read_text()))
    # Each sandbox of a program turns the telemetry off.
    assert {file.parts[:2] for file in files} == {("toolkit", "inference"), ("toolkit", "programs")}

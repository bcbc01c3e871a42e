"""`polyshare run`: a real ONNX Runtime in a real sandbox, on the CPU, on OpenVINO, and on a GPU if available."""

from __future__ import annotations

import json
import os
import platform
from collections.abc import Callable
from pathlib import Path

import pytest

from harness.paths import CACHE, HARNESS
from harness.translation.workshop import prepare, run
from polyshare.cli import main
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.hardware.providers import PROVIDERS, Target, named
from polyshare.runner.hardware.run import InputPath, RunResult
from polyshare.runner.hardware.run import run_onnx as run_model
from polyshare.runner.hardware.workbench import NotRun, Workbench
from polyshare.runner.sandbox import definitions
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.gpus import gpu_devices
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Run

pytestmark = pytest.mark.slow

CPU, OPENVINO = Target(PROVIDERS["cpu"]), Target(PROVIDERS["openvino"])
on_intel_or_amd = pytest.mark.skipif(platform.machine() != "x86_64", reason="OpenVINO's wheels are for x86-64")


@pytest.fixture(scope="module")
def model(tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """Creates each model of hardware_models.py once."""
    folder = tmp_path_factory.mktemp("models")

    def make(name: str) -> Path:
        path = folder / f"{name}.onnx"
        if not path.exists():
            run("uv:gate", str(HARNESS / "samples/hardware_models.py"), name, str(path))
        return path

    return make


def write(path: Path, text: str) -> InputPath:
    path.write_text(text)
    return InputPath("", path)


def rows(folder: Path, count: int = 3) -> InputPath:
    return write(folder / "X.json", json.dumps([[row + column / 8 for column in range(8)] for row in range(count)]))


def ran(model: Path, given: list[InputPath], target: Target = CPU, **more: object) -> RunResult:
    return run_model(model, given, target, cache=CACHE, **more)  # type: ignore[arg-type]


def test_all_nodes_run_on_the_cpu_on_request(model, tmp_path: Path) -> None:
    found = ran(model("mixed"), [rows(tmp_path)])
    assert {node.provider for node in found.nodes} == {"CPUExecutionProvider"}
    assert sorted(node.operator for node in found.nodes) == ["MatMul", "Relu", "Softmax", "ai.onnx.ml.Scaler"]
    assert [(o.name, o.dtype, o.shape) for o in found.outputs] == [("y", "float32", [3, 16]), ("s", "float32", [3, 8])]
    assert found.outputs[1].values[:3] == ["0.0", "0.25", "0.5"]


@on_intel_or_amd
def test_openvino_outputs_equal_cpu_outputs(model, tmp_path: Path) -> None:
    given = [rows(tmp_path)]
    found, wanted = (ran(model("dense"), given, target) for target in (OPENVINO, CPU))
    assert {node.provider for node in found.nodes} == {"OpenVINOExecutionProvider"}
    assert found.milliseconds.keys() == {"OpenVINOExecutionProvider"}
    assert "openvino" in found.runtime
    for one, other in zip(found.outputs[0].values, wanted.outputs[0].values, strict=True):
        assert float(one) == pytest.approx(float(other), abs=1e-5)


@on_intel_or_amd
def test_unsupported_node_is_reported(model, tmp_path: Path) -> None:
    with pytest.raises(NotRun, match=r"does not support 1 of the nodes \(1 ai.onnx.ml.Scaler\): scale\. --allow-cpu"):
        ran(model("mixed"), [rows(tmp_path)], OPENVINO)


@on_intel_or_amd
def test_allowed_cpu_fallback_is_reported(model, tmp_path: Path) -> None:
    found = ran(model("mixed"), [rows(tmp_path)], Target(PROVIDERS["openvino"], allow_cpu=True))
    assert {(n.name, n.provider) for n in found.nodes if n.provider.startswith("CPU")} == {
        ("scale", "CPUExecutionProvider")
    }
    assert found.milliseconds.keys() == {"OpenVINOExecutionProvider", "CPUExecutionProvider"}


def test_missing_provider_error_lists_available_providers(model, tmp_path: Path) -> None:
    elsewhere = Target(PROVIDERS["cpu"].__class__("rknpu", "RknpuExecutionProvider", "uv:gate"))
    with pytest.raises(NotRun, match=r"has no RknpuExecutionProvider; it has .*CPUExecutionProvider"):
        ran(model("dense"), [rows(tmp_path)], elsewhere)
    with pytest.raises(Invalid, match="cpu, openvino, cuda"):
        named("rknpu")


def test_predictions_and_errors_leave_the_sandbox(model, tmp_path: Path) -> None:
    table = write(tmp_path / "table.csv", "id,word,count\n007,a,1\n008,b,2\n")
    ran(model("columns"), [table], output=tmp_path / "out.csv", keep=["id"])
    assert (tmp_path / "out.csv").read_text() == "line,id,twice,same\n2,007,2,a\n3,008,4,b\n"
    with pytest.raises(NotRun, match=r"x\.csv, line 2 has 1 cell"):
        ran(model("columns"), [write(tmp_path / "x.csv", "a,b\n1\n")])


@pytest.mark.parametrize("mode", [0o600, 0o444])
def test_the_sandbox_gets_a_readable_file_and_the_original_keeps_its_mode(tmp_path: Path, mode: int) -> None:
    original, program = tmp_path / "rows.csv", tmp_path / "read.py"
    original.write_text("1,2")
    original.chmod(mode)
    (tmp_path / "link.csv").symlink_to("rows.csv")
    program.write_text("import sys; open(sys.argv[2] + '/read', 'w').write(open(sys.argv[4]).read())")
    with Workbench(prepare("uv:gate"), Limits()) as bench:
        out = bench.run(bench.add(program, "read.py"), rows=bench.add(tmp_path / "link.csv", "rows.csv"))
        assert (out / "read").read_text() == "1,2"
    assert (original.stat().st_mode & 0o777, original.stat().st_nlink) == (mode, 1)


def test_hostile_files_are_contained_and_reported(model, tmp_path: Path) -> None:
    broken = tmp_path / "broken.onnx"
    broken.write_bytes(os.urandom(1000))
    with pytest.raises(NotRun, match="not ONNX"):
        ran(broken, [rows(tmp_path)])
    assert "\x1b" not in " ".join(node.name for node in ran(model("ringing"), [rows(tmp_path)]).nodes)
    with pytest.raises(NotRun, match=r"stopped \(time\)"):
        ran(model("endless"), [rows(tmp_path)], limits=Limits(wall_seconds=5))


def test_command_line_prints_nodes_and_outputs(model, tmp_path: Path, capsys, monkeypatch) -> None:
    monkeypatch.setenv("POLYSHARE_ENVIRONMENTS", str(CACHE))
    given = rows(tmp_path).path
    assert main(["run", str(model("dense")), "--input", f"X={given}", "--nodes"]) == 0
    output = capsys.readouterr().out
    assert output.index("float32[3, 16]") < output.index("ran on CPUExecutionProvider") < output.index("Softmax")
    assert main(["run", str(model("dense")), "--input", str(given), "--output", str(tmp_path / "o.npz"), "--json"]) == 0
    answer = json.loads(capsys.readouterr().out)
    assert answer["ran"]["outputs"][0]["shape"] == [3, 16]
    assert answer["hardware"].keys() == {"device", "driver", "architecture", "cpu"}
    assert main(["run", str(model("dense")), "--input", str(given), "--output", str(tmp_path / "o.npz")]) == 1
    assert main(["run", str(model("dense")), "--input", str(tmp_path / "gone.npy")]) == 64
    assert main(["run", str(tmp_path / "gone.onnx")]) == 1
    assert main(["run", str(model("dense")), "--provider", "abacus"]) == 1


def test_sandbox_exposes_only_requested_devices(tmp_path: Path) -> None:
    device = next((path for path in map(Path, ("/dev/fuse", "/dev/loop-control", "/dev/kmsg")) if path.exists()), None)
    if device is None:
        pytest.skip("this machine has no device file to try with")
    program = f"import os; print(os.path.exists({str(device)!r}), sorted(os.listdir('/dev'))[:3])"
    for devices, shown in (((), "False"), ((device,), "True")):
        log = tmp_path / f"{shown}.log"
        finished = choose_sandbox("uv:").run(
            Run(prepare("uv:gate"), ("python", "-c", program), log=log, devices=devices)
        )
        assert finished.status == "done", log.read_text()
        assert log.read_text().startswith(shown)


def test_gpu_is_used_only_on_explicit_request() -> None:
    if gpu_devices():
        with pytest.raises(Invalid, match="--gpu"):
            Target(PROVIDERS["cuda"]).check_devices()
    else:
        with pytest.raises(Unavailable, match="this machine has no GPU"):
            Target(PROVIDERS["cuda"], gpu=True).check_devices()


def test_cuda_runs_all_nodes_on_the_gpu(model, tmp_path: Path) -> None:
    if not Path("/dev/nvidia0").exists():
        pytest.skip("this machine has no NVIDIA GPU")
    found = ran(model("dense"), [rows(tmp_path)], Target(PROVIDERS["cuda"], gpu=True))
    assert {node.provider for node in found.nodes} == {"CUDAExecutionProvider"}


def test_every_runtime_build_includes_the_verify_programs() -> None:
    own = dict(definitions.covered_files(definitions.environment_folder("gate")))
    for provider in PROVIDERS.values():
        folder = definitions.environment_folder(provider.environment.removeprefix("uv:"))
        assert {name for name, _ in definitions.covered_files(folder)} == own.keys()

"""Finding GPUs, on folders with the files of NVIDIA's driver. No GPU takes part."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from polyshare.errors import Misconfigured
from polyshare.runner.jobs import contract
from polyshare.runner.sandbox import cuda, environment, gpus
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Prepared, Run

RUN = Run(Prepared("uv:torch"), ("python",))
MODPROBE = """cd "$(dirname "$0")/../dev"
[ "$1" != -u ] || exec touch nvidia-uvm nvidia-uvm-tools
for number; do case $number in 255) touch nvidiactl ;; [0-9]) touch nvidia$number ;; esac; done
"""


def write(path: Path, text: str = "") -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def booted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The driver is loaded, and has created no device file. The first GPU on the bus has the number 1."""
    for bus, minor, uuid in (("0000:17:00.0", 1, "GPU-aaaa"), ("0000:65:00.0", 0, "GPU-????")):
        text = f"Model: \t\t Tesla T4\nGPU UUID: \t {uuid}\nBus Location: \t {bus}\nDevice Minor: \t {minor}\n"
        write(tmp_path / "proc/driver/nvidia/gpus" / bus / "information", text)
    (tmp_path / "dev").mkdir()
    write(tmp_path / "bin/nvidia-modprobe", f"#!/bin/sh\n{MODPROBE}")
    write(tmp_path / "bin/nvidia-smi", '#!/bin/sh\n[ "$1" = --id=0000:65:00.0 ] && echo GPU-bbbb\n')
    monkeypatch.setenv("PATH", f"{tmp_path}/bin:{os.environ['PATH']}")
    return tmp_path


def test_device_files_are_created_after_a_boot(booted: Path) -> None:
    _, second = gpus.gpus(booted)
    names = [device.name for device in gpus.granted(RUN, (second,), booted).devices]
    assert names == ["nvidia1", "nvidiactl", "nvidia-uvm", "nvidia-uvm-tools"]


def test_training_fails_if_cuda_would_find_no_gpu(booted: Path) -> None:
    write(booted / "bin/nvidia-modprobe", "#!/bin/sh\nexit 1\n")
    write(booted / "dev/nvidia0")
    with pytest.raises(Misconfigured, match="sudo nvidia-modprobe -u -c 0"):
        gpus.granted(RUN, gpus.gpus(booted), booted)


def test_engines_get_gpus_by_uuid(booted: Path) -> None:
    devices = gpus.gpu_devices(booted)
    assert list(gpus.for_image(devices, booted)) == ["nvidia.com/gpu=GPU-bbbb", "nvidia.com/gpu=GPU-aaaa"]


def test_wsl_has_a_gpu_if_windows_has_a_driver_for_cuda(tmp_path: Path) -> None:
    write(tmp_path / "dev/dxg")
    assert gpus.gpus(tmp_path) == ()
    write(tmp_path / "usr/lib/wsl/lib/libcuda.so.1")
    write(tmp_path / "usr/lib/wsl/lib/nvidia-smi", "#!/bin/sh\necho 'NVIDIA GeForce RTX 4070, 581.15'\n")
    devices = gpus.granted(RUN, gpus.gpus(tmp_path), tmp_path).devices
    assert devices == (tmp_path / "dev/dxg",)
    assert list(gpus.for_image(devices, tmp_path)) == ["nvidia.com/gpu=all"]
    assert gpus.models(tmp_path) == ("NVIDIA GeForce RTX 4070", "nvidia 581.15")


@pytest.mark.parametrize(("image", "packages"), [(None, "/opt/polyshare/environment/lib/"), ("env-tf:1", "/app/")])
def test_tensorflow_finds_cusolver_also_beside_rocm(booted: Path, image: str | None, packages: str) -> None:
    (booted / "opt/rocm").mkdir(parents=True)
    layout = contract.JobFolders(booted / "job")
    layout.make()
    prepared = Prepared(environment.resolve_environment("uv:tensorflow-gpu"), image=image)
    run = contract.training(prepared, layout, contract.Invocation(), [], Limits(gpus=1), booted / "log")
    _, cusolver = gpus.granted(run, gpus.gpus(booted), booted).environ["LD_LIBRARY_PATH"].split(":")
    assert cusolver.startswith(packages)
    assert cusolver.endswith("/nvidia/cusolver/lib")


@pytest.mark.parametrize(("image", "path"), [("uv:torch", "/usr/local/nvidia/lib64"), ("oci:own", None)])
def test_environments_find_the_driver_of_gke(tmp_path: Path, image: str, path: str | None) -> None:
    layout = contract.JobFolders(tmp_path)
    layout.make()
    run = contract.training(Prepared(image), layout, contract.Invocation(), [], Limits(gpus=1), tmp_path / "log")
    assert run.environ.get("LD_LIBRARY_PATH") == path


@pytest.mark.parametrize(
    ("capability", "old"), [("6.1", ["nvidia0"]), ("7.0", ["nvidia0"]), ("7.5", []), ("12.0", []), ("[N/A]", [])]
)
def test_an_old_gpu_is_found_beside_a_new_one(booted: Path, capability: str, old: list[str]) -> None:
    rows = f"00000000:17:00.0, Tesla T4, 7.5\n00000000:65:00.0, Other, {capability}"
    write(booted / "bin/nvidia-smi", f"#!/bin/sh\necho '{rows}'\n")
    cards = gpus.gpu_cards(booted)
    assert [card.model for card in cards] == ["Tesla T4", "Other"]
    assert [device.name for device in cuda.old_devices(cards)] == old
    assert not cuda.are_all_old(cards)


def test_no_gpu_is_old_if_nvidia_smi_fails(booted: Path) -> None:
    assert not cuda.are_all_old(gpus.gpu_cards(booted))


@pytest.mark.parametrize(("second", "old"), [("6.1", ["dxg"]), ("8.9", [])])
def test_the_device_of_wsl_is_old_only_if_all_gpus_are(tmp_path: Path, second: str, old: list[str]) -> None:
    rows = f"00000000:01:00.0, NVIDIA GeForce GTX 1080, 6.1\n00000000:0A:00.0, Other, {second}"
    write(tmp_path / "usr/lib/wsl/lib/nvidia-smi", f"#!/bin/sh\necho '{rows}'\n")
    assert [device.name for device in cuda.old_devices(gpus.gpu_cards(tmp_path))] == old


def test_the_environments_that_need_turing_are_those_with_cudnn() -> None:
    for name in environment.environment_names():
        has_wheels = any(package.startswith("nvidia-cudnn") for package in environment.versions(f"uv:{name}"))
        assert cuda.needs_turing(f"uv:{name}") == (has_wheels and not name.startswith("translator")), name
    assert not cuda.needs_turing("uv:torch@sha256:" + "0" * 64)
    assert not cuda.needs_turing("oci:own")

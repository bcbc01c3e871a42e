"""The GPUs of this machine and their device files."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from polyshare.errors import Misconfigured
from polyshare.runner.sandbox.run import Mount, Run

# Device files of GPUs and NPUs: NVIDIA, AMD, the kernel's graphics and accelerators, WSL.
DEVICES = ("nvidia[0-9]*", "nvidiactl", "nvidia-uvm", "nvidia-uvm-tools", "nvidia-caps", "kfd", "dri", "accel", "dxg")
_READ_ONLY = ("/sys", "/opt/rocm")  # also read by GPU libraries
_ROOT = Path("/")
_CSV = "--format=csv,noheader"
_WSL = "usr/lib/wsl/lib"  # where Windows puts its driver's libraries
# A row of nvidia-smi. Its PCI domain has eight digits, and the kernel's has four. An unknown capability is "[N/A]".
_CARD = re.compile(r"\w*(?P<bus>\w{4}:\w\w:\w\w\.\w), (?P<model>.+), (?:(?P<major>\d+)\.(?P<minor>\d+)|\[.*\])")


@dataclass(frozen=True, slots=True)
class GraphicsCard:
    """A GPU of NVIDIA. Its compute capability and its device file are None if the driver does not report them."""

    model: str
    capability: tuple[int, int] | None
    device: Path | None


def gpu_devices(root: Path = _ROOT) -> tuple[Path, ...]:
    """The device files of this machine's GPUs, and folders of them."""
    _create_nvidia_devices(root)
    return tuple(path for pattern in DEVICES for path in sorted((root / "dev").glob(pattern)))


def gpus(root: Path = _ROOT) -> tuple[Path, ...]:
    """The device file of each GPU that a training can use: NVIDIA's, else AMD's. WSL has one for all its GPUs."""
    found = {device.name: device for device in gpu_devices(root)}
    if "dxg" in found and (root / _WSL / "libcuda.so.1").exists():
        return (found["dxg"],)
    nvidia = tuple(device for name, device in found.items() if re.fullmatch(r"nvidia\d+", name))
    if nvidia or "kfd" not in found:
        return nvidia
    return tuple(sorted((root / "dev/dri").glob("renderD*")))


def granted(run: Run, chosen: tuple[Path, ...], root: Path = _ROOT) -> Run:
    """Returns the run with access to the `chosen` GPUs, and to the devices and folders that all GPUs share.

    Raises Misconfigured if CUDA could not use them.
    """
    own = {*gpus(root), root / "dev/dri"}
    devices = (*chosen, *(device for device in gpu_devices(root) if device not in own))
    is_nvidia = any(gpu.name.startswith("nvidia") for gpu in chosen)
    if is_nvidia and root / "dev/nvidia-uvm" not in devices:
        raise Misconfigured(  # frameworks would fall back to the CPU
            "CUDA needs /dev/nvidia-uvm, which does not exist: install nvidia-modprobe, "
            "or run after each boot:  sudo nvidia-modprobe -u -c 0"
        )
    variables = {} if is_nvidia else environ(root)  # ROCm's library path would replace CUDA's
    return replace(run, devices=devices, mounts=(*run.mounts, *mounts()), environ={**run.environ, **variables})


def for_image(devices: Iterable[Path], root: Path = _ROOT) -> Iterator[str]:
    """Yields the names by which a container engine knows these devices. Raises Misconfigured.

    NVIDIA's GPUs get names of the Container Device Interface (CDI), which adds the driver's libraries and the shared
    devices. The names use UUIDs, because CDI's indices differ from the numbers of the device files.
    """
    for device in devices:
        if device.name == "dxg" and device in gpus(root):
            yield "nvidia.com/gpu=all"
        elif re.fullmatch(r"nvidia\d+", device.name):
            yield f"nvidia.com/gpu={_uuid(device, root)}"
        elif not device.name.startswith("nvidia"):
            yield str(device)


def environ(root: Path = _ROOT) -> dict[str, str]:
    return {"LD_LIBRARY_PATH": "/opt/rocm/lib"} if (root / "opt/rocm").is_dir() else {}


def mounts() -> tuple[Mount, ...]:
    return tuple(Mount(Path(path), path) for path in _READ_ONLY if Path(path).is_dir())


def models(root: Path = _ROOT) -> tuple[str, str] | None:
    """Models and driver version of NVIDIA's GPUs, else of AMD's."""
    found = [field(path, "Model") for path in _nvidia_cards(root).values()]
    if found:
        version = re.search(r"\d+\.\d+(\.\d+)?", text(root / "proc/driver/nvidia/version"))
        return ", ".join(found), f"nvidia {version[0]}" if version else "nvidia"
    if rows := _output(_nvidia_smi(root), "--query-gpu=name,driver_version", _CSV).splitlines():
        return ", ".join(row.rpartition(", ")[0] for row in rows), f"nvidia {rows[0].rpartition(', ')[2]}"
    named = [text(path).strip() for path in sorted(Path("/sys/class/kfd/kfd/topology/nodes").glob("*/name"))]
    if any(named):
        return ", ".join(filter(None, named)), f"amdgpu {text(Path('/sys/module/amdgpu/version')).strip()}".strip()
    return None


def gpu_cards(root: Path = _ROOT) -> list[GraphicsCard]:
    """NVIDIA's GPUs as nvidia-smi lists them; none if it is missing or fails."""
    of_wsl = root / _WSL / "nvidia-smi"
    rows = _output(_nvidia_smi(root), "--query-gpu=pci.bus_id,name,compute_cap", _CSV).splitlines()
    devices = {file.parent.name: root / f"dev/nvidia{number}" for number, file in _nvidia_cards(root).items()}
    found = []
    for row in filter(None, map(_CARD.fullmatch, rows)):
        device = root / "dev/dxg" if of_wsl.exists() else devices.get(row["bus"].lower())
        capability = (int(row["major"]), int(row["minor"])) if row["major"] else None
        found.append(GraphicsCard(row["model"], capability, device))
    return found


def _nvidia_smi(root: Path) -> str:
    of_wsl = root / _WSL / "nvidia-smi"
    return str(of_wsl) if of_wsl.exists() else "nvidia-smi"


def _nvidia_cards(root: Path) -> dict[str, Path]:
    """The driver's description of each GPU, by the number of its device file."""
    files = sorted((root / "proc/driver/nvidia/gpus").glob("*/information"))
    return {field(file, "Device Minor"): file for file in files}


def _create_nvidia_devices(root: Path) -> None:
    """Create NVIDIA's missing device files. After a boot, CUDA's first use does that, but it can't in a sandbox."""
    if numbers := list(_nvidia_cards(root)):
        if not all((root / f"dev/nvidia{name}").exists() for name in (*numbers, "ctl")):
            _output("nvidia-modprobe", *(part for number in (*numbers, "255") for part in ("-c", number)))
        if not (root / "dev/nvidia-uvm").exists():
            _output("nvidia-modprobe", "-u", "-c", "0")


def _uuid(device: Path, root: Path) -> str:
    card = _nvidia_cards(root).get(device.name.removeprefix("nvidia"))
    uuid = field(card, "GPU UUID") if card else ""
    if card and "?" in uuid:  # the driver has not initialised this GPU yet
        uuid = _output("nvidia-smi", f"--id={card.parent.name}", "--query-gpu=uuid", _CSV).strip()
    if not uuid.startswith("GPU-"):
        raise Misconfigured(f"NVIDIA's driver reports no UUID for {device}: check it with nvidia-smi -L")
    return uuid


def _output(*command: str) -> str:
    """The output of a driver's tool; empty if it is missing or fails."""
    try:
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stdout
    except (OSError, subprocess.SubprocessError):
        return ""


def field(path: Path, name: str) -> str:
    """The value of `name: value` in a file of the kernel; empty if there is none."""
    lines = (line.partition(":") for line in text(path).splitlines())
    return next((value.strip() for key, _, value in lines if key.strip() == name), "")


def text(path: Path) -> str:
    try:
        return path.read_text(errors="replace")
    except OSError:
        return ""

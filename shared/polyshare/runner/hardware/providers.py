"""The supported execution providers, their environments, and the devices that they need."""

from __future__ import annotations

import platform
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from polyshare.errors import Invalid, Unavailable
from polyshare.runner.sandbox import gpus
from polyshare.runner.sandbox.processor import cpu_level
from polyshare.runner.sandbox.run import Mount


@dataclass(frozen=True, slots=True)
class Provider:
    name: str
    execution: str  # its name in ONNX Runtime
    environment: str  # a uv: environment with a build of ONNX Runtime that has it
    needs_gpu: bool = False


PROVIDERS = {
    provider.name: provider
    for provider in (
        Provider("cpu", "CPUExecutionProvider", "uv:gate"),
        Provider("openvino", "OpenVINOExecutionProvider", "uv:gate-openvino"),
        Provider("cuda", "CUDAExecutionProvider", "uv:gate-gpu", needs_gpu=True),
        Provider("migraphx", "MIGraphXExecutionProvider", "uv:gate-migraphx", needs_gpu=True),
    )
}


@dataclass(frozen=True, slots=True)
class Target:
    """Where a model runs.

    `gpu` gives the sandbox access to GPU devices. A hostile model can then attack the GPU's driver in the kernel.
    """

    provider: Provider
    options: Mapping[str, str] = field(default_factory=dict)  # of the provider, as named by ONNX Runtime
    allow_cpu: bool = False  # for nodes that the provider does not support
    gpu: bool = False

    def check_devices(self) -> None:
        """Check that the target's GPU can be used in a sandbox.

        Raises Invalid if the GPU is too old or `gpu` is not set, and Unavailable if the machine has no GPU.
        """
        if self.provider.needs_gpu:
            from polyshare.runner.sandbox import cuda  # late: Windows can't import it

            if cuda.needs_turing(self.provider.environment) and cuda.are_all_old(cards := gpus.gpu_cards()):
                raise Invalid(f"{cuda.old_gpu_problem(cards)}: {cuda.INFERENCE_ADVICE}")
        if self.provider.needs_gpu or self.gpu:
            found = gpus.gpu_devices()
            if not found:
                raise Unavailable(
                    f"this machine has no GPU: none of {', '.join(f'/dev/{d}' for d in gpus.DEVICES)} exists"
                )
            if not self.gpu:
                shown = ", ".join(map(str, found))
                raise Invalid(
                    f"{self.provider.name} runs on a GPU, which the sandbox hides: --gpu gives the model access to "
                    f"{shown}, and so to the GPU's driver"
                )

    @property
    def devices(self) -> tuple[Path, ...]:
        """Device files that the sandbox gives access to."""
        return gpus.gpu_devices() if self.gpu else ()

    @property
    def environ(self) -> dict[str, str]:
        return gpus.environ() if self.gpu else {}

    @property
    def mounts(self) -> tuple[Mount, ...]:
        return gpus.mounts() if self.gpu else ()

    def hardware(self) -> dict[str, str]:
        """The hardware that results depend on: device, driver, architecture and level of the CPU."""
        uses_gpu = self.provider.needs_gpu or (self.gpu and not self.options.get("device_type", "").startswith("CPU"))
        gpu = gpus.models() if uses_gpu else None
        device, driver = gpu or (_cpu(), "none")
        return {"device": device, "driver": driver, "architecture": platform.machine(), "cpu": cpu_level()}


def named(name: str) -> Provider:
    """The provider with this name; raises Invalid listing all names."""
    if name.lower() not in PROVIDERS:
        raise Invalid(f"there is no provider {name[:50]!r}; supported: {', '.join(PROVIDERS)}")
    return PROVIDERS[name.lower()]


def _cpu() -> str:
    return gpus.field(Path("/proc/cpuinfo"), "model name") or platform.processor() or platform.machine()

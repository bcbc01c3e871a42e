"""`polyshare doctor --gpu`: trains a tiny model on each GPU and runs one, in the sandbox of real jobs."""

from __future__ import annotations

import tempfile
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from polyshare.errors import PolyshareError
from polyshare.hardware import run as onnx
from polyshare.hardware.providers import PROVIDERS, Target
from polyshare.jobs import contract
from polyshare.sandbox import cuda, environment, gpus
from polyshare.sandbox.choose import choose
from polyshare.sandbox.limits import Limits
from polyshare.stack.doctor.machine import Finding

_LIMITS = Limits(memory_bytes=8 * 1024**3, processes=2048, wall_seconds=600)
_DRIVER = "check the driver with nvidia-smi: it must support CUDA 13"
_TRAINING = """
import os, torch
device = torch.device("cuda" if int(os.environ["SM_NUM_GPUS"]) else "cpu")
torch.manual_seed(0)
x = torch.randn(256, 1, 8, device=device)
model = torch.nn.Conv1d(1, 1, 1, device=device)  # a convolution, so that cuDNN is used
for step in range(100):
    loss = torch.nn.functional.mse_loss(model(x), 2 * x + 1)
    with torch.no_grad():
        for weight, slope in zip(model.parameters(), torch.autograd.grad(loss, list(model.parameters()))):
            weight -= 0.1 * slope
assert loss.item() < 1e-3, f"the model did not learn: its loss is {loss.item()}"
outer = torch.bmm(torch.ones(4, 32, 1, device=device), torch.ones(4, 1, 32, device=device))  # PyTorch may compile this
assert outer.sum().item() == 4096, "an outer product is wrong"
value = 1 + 2**-12  # TF32 rounds it to 1
product = torch.full((256, 256), value, device=device) @ torch.ones(256, 256, device=device)
assert product.min().item() == 256 * value, "matrices are multiplied in TF32, not in float32"
print(f"PyTorch {torch.__version__} on {torch.cuda.get_device_name() if x.is_cuda else 'the CPU'}")
"""
_MODEL = """
import sys, onnx, onnx.parser
text = '''
<ir_version: 9, opset_import: ["" : 18]>
m (float[1, 2] x) => (float[1, 1] y) <int64[2] repeats = {256, 128}, int64[2] size = {256, 256}> {
    square = Tile(x, repeats)
    ones = ConstantOfShape <value = float[1] {1}> (size)
    sums = MatMul(square, ones)
    y = ReduceMax(sums)
}'''
onnx.save(onnx.parser.parse_model(text), sys.argv[2] + "/model.onnx")
"""
_VALUE = 1 + 2**-12  # float32 sums it exactly, but TF32, which GPUs can use for large matrices, rounds it to 1
_ROW, _ANSWER = f"{_VALUE},{_VALUE}\n", 256 * _VALUE


def examine_gpus(cache: Path, say: Callable[[str], None]) -> list[Finding]:
    """`cache` is the folder of environments; `say` shows progress. Raises nothing: a check that fails is a finding."""
    cards = gpus.cards()
    if cuda.are_all_old(cards):
        return [Finding("GPUs", False, cuda.problem(cards), cuda.ADVICE)]
    found = gpus.gpus()
    if not found:
        return [Finding("GPUs", False, "none that jobs can use", "install NVIDIA's driver, or AMD's with ROCm")]
    models = ", driver ".join(gpus.models() or ())
    findings = [Finding("GPUs", True, f"{', '.join(map(str, found))}: {models}")]
    if found[0].name.startswith("renderD"):
        findings.append(Finding("training", True, "not tested: on AMD's GPUs, it needs an oci: image with ROCm"))
        return [*findings, try_inference(Target(PROVIDERS["migraphx"], gpu=True), cache, say)]
    old = cuda.old_devices(cards)
    for gpu in found:
        if gpu in old:
            findings.append(Finding(f"training on {gpu}", True, f"not tested: {cuda.problem(cards)}"))
        else:
            findings.append(try_training((gpu,), cache, say))
    return [*findings, try_inference(Target(PROVIDERS["cuda"], gpu=True), cache, say)]


def try_training(devices: tuple[Path, ...], cache: Path, say: Callable[[str], None]) -> Finding:
    """Train with uv:torch on these GPUs; without any, on the CPU."""
    what = f"training on {', '.join(map(str, devices)) or 'the CPU'}"
    limits = replace(_LIMITS, gpus=len(devices))
    try:
        sandbox, prepared = (
            choose("uv:", trusted=True),
            environment.prepare(environment.resolve("uv:torch"), cache, say),
        )
        say(what)
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
            layout, log = contract.JobFolders(Path(folder)), Path(folder, "run.log")
            layout.make()
            run = contract.training(prepared, layout, contract.Invocation(), [], limits, log)
            finished = sandbox.run(gpus.granted(replace(run, command=("python", "-c", _TRAINING)), devices))
            if finished.status == "done":
                return Finding(what, True, log.read_text(errors="replace").splitlines()[-1])
        return Finding(what, False, finished.reason, _DRIVER)
    except PolyshareError as error:
        return Finding(what, False, error.message)


def try_inference(target: Target, cache: Path, say: Callable[[str], None]) -> Finding:
    """Run an ONNX model as `polyshare run` does, and check its answer."""
    what = f"inference with {target.provider.name}"
    try:
        prepared = environment.prepare(environment.resolve(target.provider.environment), cache, say)
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, onnx.Workbench(prepared, _LIMITS) as bench:
            program, row = Path(folder, "make.py"), Path(folder, "row.csv")
            program.write_text(_MODEL)
            row.write_text(_ROW)
            model = bench.collect(bench.run(bench.add(program, program.name)), ["model.onnx"]) / "model.onnx"
            ran = onnx.run(model, [onnx.InputPath("", row)], target, cache=cache, limits=_LIMITS, progress=say)
    except PolyshareError as error:
        return Finding(what, False, error.message, _DRIVER if target.provider.name == "cuda" else "")
    (answer,) = ran.outputs[0].values
    if float(answer) != _ANSWER:
        return Finding(what, False, f"the model answered {answer}, not {_ANSWER}", "check the GPU and its driver")
    return Finding(what, True, f"{ran.runtime} on {', '.join(ran.milliseconds)}")

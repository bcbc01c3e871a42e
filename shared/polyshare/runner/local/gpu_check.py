"""`polyshare doctor --gpu`: trains, translates and runs a tiny model, in the sandbox of real jobs."""

from __future__ import annotations

import math
import re
import shutil
import tempfile
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path

from polyshare.core.advice.finding import Finding
from polyshare.core.domain.job import PLAIN_PROCESS
from polyshare.core.domain.program import DEFAULT_PROGRAM
from polyshare.errors import PolyshareError
from polyshare.runner.hardware import run as onnx
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.jobs import contract, sizing
from polyshare.runner.sandbox import cuda, environment, gpus
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.isolation.process import NO_LOOPBACK
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.sandbox.run import Finished, Prepared, Run, never
from polyshare.runner.translation import pipeline

_LIMITS = Limits(memory_bytes=8 * 1024**3, processes=2048, wall_seconds=600)
_DRIVER = "check the driver with nvidia-smi: it must support CUDA 13"
_TRAINING = """
import os, torch
device = torch.device("cuda" if int(os.environ["SM_NUM_GPUS"]) else "cpu")
torch.manual_seed(0)
x = torch.randn(256, 1, 8, device=device)
class Line(torch.nn.Conv1d):  # a convolution, so that cuDNN is used
    def forward(self, x):
        return super().forward(x) + torch.ones(1, device=x.device)  # the exported graph names the device
model = Line(1, 1, 1, device=device)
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
exported = torch.export.export(model.eval(), (x[:2].clone(),), dynamic_shapes=[{0: torch.export.Dim.AUTO}])
torch.export.save(exported, os.environ["SM_MODEL_DIR"] + "/model.pt2")
print(f"doctor: PyTorch {torch.__version__} on {torch.cuda.get_device_name() if x.is_cuda else 'the CPU'}")
"""
_ALL_REDUCE = """
import os, torch, torch.distributed as group
rank, size = int(os.environ["RANK"]), int(os.environ["WORLD_SIZE"])
device = torch.device("cuda", rank) if int(os.environ["SM_NUM_GPUS"]) else torch.device("cpu")
backend = "nccl" if device.type == "cuda" else "gloo"
group.init_process_group(backend, device_id=device if device.type == "cuda" else None)
numbers = torch.full((2**20,), rank + 1.0, device=device)
group.all_reduce(numbers)
assert numbers.unique().tolist() == [size * (size + 1) / 2], "the sum is wrong"
group.destroy_process_group()
if rank == 0:
    print(f"doctor: {backend} with a world size of {size}")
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
_ONES, _LEARNT = "1,1,1,1,1,1,1,1\n", 3  # the training's model computes 2 * x + 1
_TOLERANCE = 0.1
_RESULT = re.compile(r"doctor: (.+)")  # in a job's log
_ERROR = re.compile(r"^(?:\[rank\d+\]: )?([\w.]+Error: .+)", re.MULTILINE)


def examine_gpus(cache: Path, say: Callable[[str], None]) -> list[Finding]:
    """Test this machine's GPUs, and return a finding for each check, even for one that fails.

    `cache` is the folder of environments, and `say` shows the progress.
    """
    cards = gpus.gpu_cards()
    if cuda.are_all_old(cards):
        return [Finding("GPUs", False, cuda.old_gpu_problem(cards), cuda.OLD_GPU_ADVICE)]
    found = gpus.gpus()
    if not found:
        return [Finding("GPUs", False, "none that jobs can use", "install NVIDIA's driver, or AMD's with ROCm")]
    models = ", driver ".join(gpus.models() or ())
    findings = [Finding("GPUs", True, f"{', '.join(map(str, found))}: {models}")]
    if found[0].name.startswith("renderD"):
        findings.append(Finding("training", True, "not tested: on AMD's GPUs, it needs an oci: image with ROCm"))
        return [*findings, try_inference(Target(PROVIDERS["migraphx"], gpu=True), cache, say)]
    old = cuda.old_devices(cards)
    findings += [
        Finding(f"training on {gpu}", True, f"not tested: {cuda.old_gpu_problem(cards)}") for gpu in sorted(old)
    ]
    target = Target(PROVIDERS["cuda"], gpu=True)
    if usable := tuple(gpu for gpu in found if gpu not in old):
        findings += try_chain(usable, target, cache, say)
    return [*findings, try_inference(target, cache, say)]


def try_chain(devices: tuple[Path, ...], target: Target, cache: Path, say: Callable[[str], None]) -> list[Finding]:
    """Train on each of these GPUs, reduce across all, and predict with the translation. Without any, use the CPU."""
    groups: list[tuple[Path, ...]] = [(device,) for device in devices] or [()]
    with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
        model = Path(folder, "model")
        findings = [_try_job("training", _TRAINING, group, cache, say, model=model) for group in groups]
        torchrun = "-m", "torch.distributed.run", "--standalone", f"--nproc-per-node={len(devices) or 2}"
        findings.append(_try_job("all-reduce", _ALL_REDUCE, devices, cache, say, launcher=torchrun))
        if model.exists():
            findings += _try_translation(model, target, cache, say)
    return findings


def try_inference(target: Target, cache: Path, say: Callable[[str], None]) -> Finding:
    """Run an ONNX model as `polyshare run` does, and check its answer."""
    what = f"inference with {target.provider.name}"
    try:
        prepared = _prepare(target.provider.environment, cache, say)
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder, onnx.Workbench(prepared, _LIMITS) as bench:
            program, row = Path(folder, "make.py"), Path(folder, "row.csv")
            program.write_text(_MODEL)
            row.write_text(_ROW)
            model = bench.collect(bench.run(bench.add(program, program.name)), ["model.onnx"]) / "model.onnx"
            ran = onnx.run_onnx(model, [onnx.InputPath("", row)], target, cache=cache, limits=_LIMITS, progress=say)
    except PolyshareError as error:
        return Finding(what, False, error.message, _DRIVER if target.provider.name == "cuda" else "")
    (answer,) = ran.outputs[0].values
    if float(answer) != _ANSWER:
        return Finding(what, False, f"the model answered {answer}, not {_ANSWER}", "check the GPU and its driver")
    return Finding(what, True, f"{ran.runtime} on {', '.join(ran.milliseconds)}")


def _try_job(
    name: str,
    program: str,
    devices: tuple[Path, ...],
    cache: Path,
    say: Callable[[str], None],
    *,
    launcher: tuple[str, ...] = (),
    model: Path | None = None,
) -> Finding:
    """Run a program as a training in uv:torch. The folder `model` gets the model that it saves."""
    what = f"{name} on {', '.join(map(str, devices)) or 'the CPU'}"
    limits = sizing.fit_limits({"gpus": len(devices), "wall_seconds": _LIMITS.wall_seconds}, {}, {})
    try:
        sandbox = choose_sandbox("uv:", trusted=True)
        if launcher and sandbox.name == PLAIN_PROCESS:
            return Finding(what, True, "not tested", NO_LOOPBACK, warning=True)
        prepared = _prepare("uv:torch", cache, say)
        say(what)
        with tempfile.TemporaryDirectory(prefix="polyshare-") as folder:
            layout = contract.JobFolders(Path(folder))
            layout.make()
            layout.code.mkdir()
            (layout.code / DEFAULT_PROGRAM).write_text(program)
            log = Path(folder, "run.log")
            run = contract.training(prepared, layout, contract.Invocation(), [], limits, log, devices=devices)
            finished = sandbox.run(replace(run, command=("python", *launcher, *run.command[1:])))
            output = log.read_text(errors="replace")
            if finished.status == "done" and (result := _RESULT.search(output)):
                if model is not None:
                    shutil.copytree(layout.model, model, dirs_exist_ok=True)
                return Finding(what, True, result[1])
    except PolyshareError as error:
        return Finding(what, False, error.message)
    cause = _ERROR.search(output)  # the last line of torchrun names no cause
    return Finding(what, False, cause[1] if cause else finished.reason, _DRIVER)


def _try_translation(model: Path, target: Target, cache: Path, say: Callable[[str], None]) -> list[Finding]:
    """Translate the trained model, and predict with the result. Their files are written beside the folder `model`."""

    def execute(run: Run, ended: Callable[[], bool] = never) -> Finished:
        return choose_sandbox("uv:", trusted=True).run(run, cancelled=ended)

    say("translation")
    work = model.with_name("translation")
    work.mkdir()
    prepare = partial(_prepare, cache=cache, say=say)
    try:
        translated = pipeline.translate(execute, work=work, model=model, prepare=prepare, limits=_LIMITS)
    except PolyshareError as error:
        return [Finding("translation", False, error.message)]
    agreement = Finding("translation", True, f"it agrees with the model on {translated.metadata['rows_compared']} rows")
    return [agreement, _try_prediction(translated.model, target, cache, say)]


def _try_prediction(model: Path, target: Target, cache: Path, say: Callable[[str], None]) -> Finding:
    what = f"prediction with {target.provider.name}"
    row = model.with_name("row.csv")
    row.write_text(_ONES)
    try:
        ran = onnx.run_onnx(model, [onnx.InputPath("", row)], target, cache=cache, limits=_LIMITS, progress=say)
    except PolyshareError as error:
        return Finding(what, False, error.message, _DRIVER)
    answer = float(ran.outputs[0].values[0])
    if not math.isclose(answer, _LEARNT, abs_tol=_TOLERANCE):
        return Finding(what, False, f"the model answered {answer}, not {_LEARNT}", "check the GPU and its driver")
    return Finding(what, True, f"the trained model answers correctly on {', '.join(ran.milliseconds)}")


def _prepare(name: str, cache: Path, say: Callable[[str], None]) -> Prepared:
    return environment.prepare_environment(environment.resolve_environment(name), cache, say)

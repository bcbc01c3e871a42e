"""Translating pretrained models, including gate and certificate, compared with the bare exporter: load, export, save.

As in [translation](#translation), ours is the time of the sandboxes, without the rest of a job.
The example has 32 texts or 24 photos. Memory is that of all child processes at one moment, with shared pages counted
once (PSS), as the sandbox's limit counts them.

polyshare needs more time and memory, because it also runs the original model and the gate, each in its own sandbox.
"""

from __future__ import annotations

import shutil
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import suppress
from pathlib import Path

import psutil

from benchmarks.measure import Row, median, row
from harness.translation import pretrained, workshop

ROUNDS = 2
_TRANSFORMERS = """
import sys, transformers
from transformers.exporters.exporter_onnx import OnnxConfig, OnnxExporter
folder, out = sys.argv[1:]
model = transformers.{}.from_pretrained(folder)
inputs = transformers.AutoTokenizer.from_pretrained(folder)(["a text", "a b c d"], padding=True, return_tensors="pt")
OnnxExporter().export(model, dict(inputs), config=OnnxConfig(dynamic=True)).save_pretrained(out)
"""
_TIMM = """
import sys, timm, torch
folder, out = sys.argv[1:]
model = timm.create_model(f"local-dir:{folder}", pretrained=True).eval()
torch.onnx.export(model, (torch.ones(2, 3, 224, 224),), out, dynamic_shapes=({0: "batch"},), verbose=False)
"""
SUBJECTS = (
    ("MiniLM", "minilm", _TRANSFORMERS.format("AutoModel")),
    ("DistilBERT", "sst2", _TRANSFORMERS.format("AutoModelForSequenceClassification")),
    ("ResNet-18", "resnet18", _TIMM),
)


def run() -> list[Row]:
    workshop.prepare("uv:gate")
    return [one for subject in SUBJECTS for one in _rows(*subject)]


def _rows(title: str, name: str, bare: str) -> list[Row]:
    with tempfile.TemporaryDirectory(prefix="polyshare-bench-") as temporary:
        folder, rounds = pretrained.prepare(name, Path(temporary)), []
        work = folder / "work"
        for _ in range(ROUNDS):
            ours = _measured(workshop.Workshop(work).translate, folder)
            peer = _measured(workshop.run, "uv:translator-torch", "-c", bare, str(folder / "model"), str(work / "bare"))
            rounds.append((ours[0], peer[0], ours[1], peer[1]))
            shutil.rmtree(work)
    figures = [median(values) for values in zip(*rounds, strict=True)]
    return [
        row(f"translating {title}, s (peer: its bare exporter)", *figures[:2]),
        row(f"translating {title}, peak MiB (peer: its bare exporter)", *figures[2:]),
    ]


def _measured(function: Callable[..., object], *arguments: object) -> tuple[float, float]:
    """Seconds, and MiB."""
    started, peak = time.perf_counter(), 0
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(function, *arguments)
        while not running.done():
            with suppress(psutil.NoSuchProcess):
                peak = max(peak, sum(one.memory_full_info().pss for one in psutil.Process().children(recursive=True)))
            wait([running], 0.5)
        running.result()
    return time.perf_counter() - started, peak / 1024**2

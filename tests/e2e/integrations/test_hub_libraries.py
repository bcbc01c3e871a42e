"""transformers, datasets, diffusers, safetensors and the command hf against a registry, each unmodified.

`pytest -m exhaustive` also runs the tests that need torch, and installs 4 GB for them.
"""

from __future__ import annotations

import json
import subprocess
from pathlib import Path

import pytest

from harness.machines.machine import Machine
from harness.machines.packages import python

TRANSFORMERS = """
import sys, torch
from pathlib import Path
from huggingface_hub import hf_hub_download
from safetensors.torch import load_file
from tokenizers import Tokenizer, models
from transformers import (AutoModelForSequenceClassification, AutoTokenizer, BertConfig,
    BertForSequenceClassification, PreTrainedTokenizerFast, Trainer, TrainingArguments)

name, folder = "local/tiny-bert", Path(sys.argv[1])
config = BertConfig(vocab_size=30_000, hidden_size=32, num_hidden_layers=1, num_attention_heads=2, intermediate_size=32)
model = BertForSequenceClassification(config)
words = {"[UNK]": 0, "[PAD]": 1, "good": 2, "bad": 3}
tokenizer = PreTrainedTokenizerFast(
    tokenizer_object=Tokenizer(models.WordLevel(words, "[UNK]")), unk_token="[UNK]", pad_token="[PAD]")
model.push_to_hub(name)
tokenizer.push_to_hub(name)
there = AutoModelForSequenceClassification.from_pretrained(name)
assert all(torch.equal(there.state_dict()[key], value) for key, value in model.state_dict().items())
assert AutoTokenizer.from_pretrained(name)("good")["input_ids"] == [2]
assert load_file(hf_hub_download(name, "model.safetensors"))["classifier.bias"].shape == (2,)

rows = [{"input_ids": [2], "labels": 1}, {"input_ids": [3], "labels": 0}] * 4
arguments = TrainingArguments(output_dir=str(folder / "trained"), push_to_hub=True, hub_model_id="local/tiny-trained",
    max_steps=4, save_steps=2, report_to=[], use_cpu=True)
trainer = Trainer(model, arguments, train_dataset=rows, processing_class=tokenizer)
trainer.train()
trainer.push_to_hub()
AutoModelForSequenceClassification.from_pretrained("local/tiny-trained")
"""
DATASETS = """
from datasets import Dataset, load_dataset
from huggingface_hub import HfApi

rows = load_dataset("local/hub-table")
assert {name: len(part) for name, part in rows.items()} == {"train": 3, "test": 1}, rows
assert next(iter(load_dataset("local/hub-table", split="train", streaming=True))) == {"a": 1, "b": "x"}
Dataset.from_dict({"n": list(range(1000))}).push_to_hub("local/pushed-rows")
assert load_dataset("local/pushed-rows", split="train")["n"][-1] == 999
"""
DIFFUSERS = """
from diffusers import DDPMPipeline, DDPMScheduler, UNet2DModel

unet = UNet2DModel(sample_size=8, in_channels=1, out_channels=1, layers_per_block=1, block_out_channels=(32, 32),
    down_block_types=("DownBlock2D", "DownBlock2D"), up_block_types=("UpBlock2D", "UpBlock2D"))
DDPMPipeline(unet, DDPMScheduler(num_train_timesteps=10)).push_to_hub("local/tiny-diffusion")
pipeline = DDPMPipeline.from_pretrained("local/tiny-diffusion")
assert pipeline(num_inference_steps=2, output_type="np").images.shape == (1, 8, 8, 1)
"""


@pytest.fixture(scope="module")
def environ(stack: Machine, tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    profile = json.loads(stack.layout.profile.read_text())
    named = {"HF_ENDPOINT": profile["url"].replace("{function}", "hf"), "HF_TOKEN": profile["token"]}
    named |= {"HF_HOME": str(tmp_path_factory.mktemp("hf")), "HF_HUB_DISABLE_XET": "1"}
    return {**stack.environ, **named}


def run(environ: dict[str, str], packages: str, *command: str | Path) -> str:
    done = subprocess.run(
        [python(packages), *map(str, command)], env=environ, capture_output=True, text=True, timeout=280, check=False
    )
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-4000:]
    return done.stdout


@pytest.mark.exhaustive
def test_transformers_pushes_loads_and_trains(stack: Machine, environ: dict[str, str], tmp_path: Path) -> None:
    run(environ, "transformers", "-c", TRANSFORMERS, tmp_path)
    files = {file.path for file in stack.client().files("local/tiny-trained")}
    assert {"README.md", "model.safetensors", "tokenizer.json", "training_args.bin"} <= files


@pytest.mark.exhaustive
def test_datasets_loads_streams_and_pushes(stack: Machine, environ: dict[str, str], tmp_path: Path) -> None:
    for part, rows in (("train", "1,x\n2,y\n3,z\n"), ("test", "4,w\n")):
        (tmp_path / part).mkdir()
        (tmp_path / part / "rows.csv").write_text("a,b\n" + rows)
    stack.json("dataset", "add", str(tmp_path), "--name", "hub-table")
    run(environ, "datasets", "-c", DATASETS)


@pytest.mark.exhaustive
def test_diffusers_pushes_and_loads_a_pipeline(environ: dict[str, str]) -> None:
    run(environ, "transformers", "-c", DIFFUSERS)


@pytest.mark.slow
def test_its_command_line_uploads_downloads_and_verifies(
    stack: Machine, environ: dict[str, str], tmp_path: Path
) -> None:
    (tmp_path / "model").mkdir()
    (tmp_path / "model" / "weights.bin").write_bytes(bytes(3_000_000))
    (tmp_path / "model" / "config.json").write_text("{}")
    hf = ("-m", "huggingface_hub.cli.hf")
    run(environ, "datasets", *hf, "upload", "local/hub-shell", tmp_path / "model")
    folder = run(environ, "datasets", *hf, "download", "local/hub-shell").strip().split()[-1]
    run(environ, "datasets", *hf, "cache", "verify", "local/hub-shell")
    assert stack.client().verify(folder).verdict == "verified"

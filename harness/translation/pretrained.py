"""Pretrained models of the Hugging Face Hub, with files for the gate, and fresh files that the model's library answers.

`python -m harness.translation.pretrained NAME FOLDER` runs in uv:translator-torch. It reads FOLDER/model, and
writes test/, fresh/ and expected.npz (arrays `row/output`). Texts are from Python's documentation, photos from
scikit-learn, and speech from pyannote.audio.
"""

import csv
import re
import shutil
import sys
import wave
from pathlib import Path
from typing import NamedTuple

import numpy as np

from harness.paths import DATA


class Model(NamedTuple):
    repository: str
    kind: str
    pipeline: str = ""  # of transformers, whose words `polyshare run` must give


MODELS = {
    "minilm": Model("sentence-transformers/all-MiniLM-L6-v2", "text"),
    "sst2": Model("distilbert/distilbert-base-uncased-finetuned-sst-2-english", "text", "text-classification"),
    "ner": Model("dslim/bert-base-NER", "text"),
    "squad": Model("distilbert/distilbert-base-cased-distilled-squad", "pair"),
    "reranker": Model("cross-encoder/ms-marco-MiniLM-L6-v2", "pair"),
    "roberta": Model("FacebookAI/roberta-base", "text"),
    "distilgpt2": Model("distilbert/distilgpt2", "text"),
    "t5": Model("google-t5/t5-small", "text"),
    "resnet18": Model("timm/resnet18.a1_in1k", "image"),
    "vit": Model("google/vit-base-patch16-224", "image", "image-classification"),
    "dinov2": Model("facebook/dinov2-small", "image"),
    "whisper": Model("openai/whisper-tiny", "sound"),
    "wav2vec2": Model("facebook/wav2vec2-base-960h", "sound", "automatic-speech-recognition"),
}
FACT = "Marie Skłodowska moved from Warsaw to Paris in 1891."


def prepare(name, folder):
    """Download a model to FOLDER/model, and write the other files."""
    from huggingface_hub import snapshot_download

    from harness.translation import workshop
    from harness.translation.models import real_data

    if MODELS[name].kind == "sound":
        real_data.install()
    wanted = ["*.json", "*.txt", "*.model", "model.safetensors"]
    shutil.copytree(snapshot_download(MODELS[name].repository, allow_patterns=wanted), folder / "model")
    workshop.run("uv:translator-torch", "-P", "-m", __name__, name, str(folder))
    return folder


def _texts(kind, folder, random):
    from pydoc_data.topics import topics

    sentences = sorted(set(re.findall(r"[A-Z][^.*=|]{30,160}\.", " ".join(" ".join(topics.values()).split()))))
    half = sentences[folder.name == "fresh" :: 2]
    texts = [str(one) for one in random.choice(half, 32, replace=False)]
    if folder.name == "fresh":
        texts = [FACT, *texts[:14], " ".join(texts[:12])]
    rows = [["Where did she move to?", text] if kind == "pair" else [text] for text in texts]
    with (folder / "rows.csv").open("w", newline="", encoding="utf-8") as file:
        csv.writer(file).writerows([["question", "context"] if kind == "pair" else ["text"], *rows])
    return rows


def _images(_kind, folder, random):
    from PIL import Image
    from sklearn.datasets import load_sample_images

    photos = load_sample_images().images
    for at in range(8 if folder.name == "fresh" else 24):
        top, left, bottom, right = random.integers(1, 130, 4)
        Image.fromarray(photos[at % 2][top:-bottom, left:-right]).save(folder / f"{at:02}.jpg")
    return [Image.open(path) for path in sorted(folder.iterdir())]


def _sounds(_kind, folder, random):
    with wave.open(str(DATA / "pyannote/audio/sample/sample.wav")) as file:
        about, samples = file.getparams(), np.frombuffer(file.readframes(-1), np.int16)
    starts = random.integers(0, 120_000, 8) + (290_000 if folder.name == "fresh" else 100_000)
    pieces = [samples[start : start + random.integers(20_000, 70_000)] for start in starts]
    for at, piece in enumerate(pieces):
        with wave.open(str(folder / f"{at}.wav"), "wb") as file:
            file.setparams(about)
            file.writeframes(piece.tobytes())
    return [piece / np.float32(32768) for piece in pieces]


def _library(model, path):
    """A function from a sample to the outputs, written as the model's card does."""
    if model.repository.startswith("timm/"):
        import timm

        net = timm.create_model(f"local-dir:{path}", pretrained=True).eval()
        transform = timm.data.create_transform(**timm.data.resolve_model_data_config(net))
        return lambda image: {"logits": net(transform(image)[None])[0]}
    if model.repository.startswith("sentence-transformers/"):
        from sentence_transformers import SentenceTransformer

        net = SentenceTransformer(path)
        return lambda row: {"sentence_embedding": net.encode(row[0])}
    import torch
    import transformers

    config = transformers.AutoConfig.from_pretrained(path)
    net = getattr(transformers, config.architectures[0]).from_pretrained(path)
    if model.kind == "image":
        processor = transformers.AutoImageProcessor.from_pretrained(path, backend="pil")
    else:
        processor = transformers.AutoProcessor.from_pretrained(path)
    pipeline = model.pipeline and transformers.pipeline(model.pipeline, path)

    def answer(sample):
        given = sample if isinstance(sample, list) else [sample]
        inputs = processor(*given, return_tensors="pt", **({"sampling_rate": 16000} if model.kind == "sound" else {}))
        if config.architectures[0].endswith("Generation"):
            inputs["decoder_input_ids"] = torch.tensor([[config.decoder_start_token_id]])
        found = {name: one[0] for name, one in net(**inputs).items() if isinstance(one, torch.Tensor)}
        if model.pipeline.startswith("automatic"):
            found["text"] = pipeline(sample)["text"]
        elif model.pipeline.startswith(("text", "image")):
            found["label"] = pipeline(given[0])[0]["label"]
        return found

    return answer


def main(model, folder):
    import torch

    torch.set_grad_enabled(False)
    write, random = {"image": _images, "sound": _sounds}.get(model.kind, _texts), np.random.default_rng(1)
    for name in ("test", "fresh"):
        (folder / name).mkdir()
        samples = write(model.kind, folder / name, random)
    answers = enumerate(map(_library(model, str(folder / "model")), samples))
    np.savez(folder / "expected.npz", **{f"{at}/{name}": one for at, row in answers for name, one in row.items()})


if __name__ == "__main__":
    main(MODELS[sys.argv[1]], Path(sys.argv[2]))

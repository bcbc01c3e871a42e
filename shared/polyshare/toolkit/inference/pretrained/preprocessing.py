"""Turns a text, an image or a sound into a model's inputs, with the model's own tokenizer or preprocessor."""

from __future__ import annotations

import math
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

if TYPE_CHECKING:
    from PIL import Image

Row = dict[str, np.ndarray]  # by input, without the axis of the batch
_VOCABULARIES = ("tokenizer.json", "vocab.*", "*.model", "*.spm")


class NoPreprocessor(ValueError):
    """The tokenizer or preprocessor is missing, or can't be loaded."""


@dataclass(frozen=True)
class Preprocessor:
    """The tokenizer, image processor or feature extractor of a pretrained model. Methods raise NoPreprocessor.

    `about` is the certificate's field `processing`, and `folder` has the preprocessor's files.
    """

    folder: Path
    about: Mapping[str, Any]  # ProcessingRules, or a translator's draft of them

    @cached_property
    def has_tokenizer(self) -> bool:
        """Whether the folder has a vocabulary. Without one, transformers would make a tokenizer that knows no word."""
        return any(any(self.folder.glob(pattern)) for pattern in _VOCABULARIES)

    @cached_property
    def tokenizer(self) -> Any:
        if not self.has_tokenizer:
            raise NoPreprocessor("the model has no tokenizer: save it beside the model with tokenizer.save_pretrained")
        return self._load("AutoTokenizer")

    @cached_property
    def extractor(self) -> Any:
        return self._load("AutoFeatureExtractor")

    @cached_property
    def image_processor(self) -> Any:
        return self._load("AutoImageProcessor", backend="pil")

    def text(self, texts: Sequence[str], **options: Any) -> Row:
        """The tokens of a text or a pair, cut to the model's length."""
        texts = [self.about.get("prefix", "") + texts[0], *texts[1:]]
        texts = [text.lower() if self.about.get("lower") else text for text in texts]
        options = {"truncation": True, "max_length": self.about["max_length"], **options}
        return {name: np.array(values, np.int64) for name, values in self.tokenizer(*texts, **options).items()}

    def image(self, image: Image.Image) -> Row:
        if self.about.get("timm"):
            return {"pixel_values": _as_timm(image, **self.about["timm"])}
        return {name: np.asarray(values[0]) for name, values in self.image_processor(images=[image]).items()}

    def sound(self, samples: np.ndarray) -> Row:
        """The inputs for a sound. `samples` must have one channel, and the extractor's sampling rate."""
        found = self.extractor([samples], sampling_rate=self.extractor.sampling_rate, return_tensors="np")
        return {name: values[0] for name, values in found.items()}

    def complete(self, row: Row, inputs: Sequence[dict[str, Any]]) -> Row:
        """The row with exactly these inputs in their types. Missing ones get the values that transformers assumes."""
        usual: dict[str, Any] = {"decoder_input_ids": [self.about.get("decoder_start", 0)]}
        if (sequence := row.get("input_ids", row.get("input_values"))) is not None:
            places = np.arange(len(sequence))
            usual |= {"attention_mask": places >= 0, "token_type_ids": places * 0, "position_ids": places}
        row = usual | row
        if lacking := [one["name"] for one in inputs if one["name"] not in row]:
            raise NoPreprocessor(f"there is nothing for the model's input {', '.join(lacking)}")
        return {one["name"]: np.asarray(row[one["name"]], one["dtype"]) for one in inputs}

    def _load(self, kind: str, **options: Any) -> Any:
        os.environ.setdefault("TRANSFORMERS_VERBOSITY", "error")  # else it warns that PyTorch is missing
        import transformers

        try:
            loader = getattr(transformers, kind)
            return loader.from_pretrained(self.folder, trust_remote_code=False, local_files_only=True, **options)
        except Exception as error:  # transformers raises many kinds
            cause = " ".join(str(error).replace(str(self.folder), ".").split())[:400]
            raise NoPreprocessor(f"{kind} can't load the model's files: {cause}") from error


def _as_timm(
    image: Image.Image,
    input_size: list[int],
    interpolation: str,
    mean: list[float],
    std: list[float],
    crop_pct: float,
    crop_mode: str,
) -> np.ndarray:
    """Resize, crop and normalise an image as timm does for an evaluation. timm itself would need PyTorch."""
    from PIL import Image

    channels, height, width = input_size
    size = [math.floor(side / crop_pct) for side in (width, height)]
    if crop_mode == "center" and width == height:
        size = [int(size[0] * side / min(image.size)) for side in image.size]
    elif crop_mode != "squash":
        raise NoPreprocessor(f"timm's crop mode {crop_mode} is not supported for images of {width} × {height} pixels")
    image = image.convert("L" if channels == 1 else "RGB")
    image = image.resize((size[0], size[1]), Image.Resampling[interpolation.upper()])
    left, top = round((size[0] - width) / 2), round((size[1] - height) / 2)
    pixels = np.atleast_3d(np.asarray(image.crop((left, top, left + width, top + height)), np.float32))
    return ((pixels / 255 - np.array(mean, np.float32)) / np.array(std, np.float32)).transpose(2, 0, 1)

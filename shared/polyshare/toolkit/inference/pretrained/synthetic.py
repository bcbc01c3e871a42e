"""Generates token sequences, images and sounds for a model that has a preprocessor."""

from __future__ import annotations

import numpy as np

from polyshare.toolkit.inference.pretrained.preprocessing import Preprocessor, Row

_IMAGES = ((320, 240), (240, 320), (256, 256), (501, 333))  # pixels
_FRAME = 1 / 16  # seconds of sound for each token of a text


def row(model: Preprocessor, length: int, random: np.random.Generator, *, blank: bool = False) -> Row:
    """Inputs whose sizes depend only on `length`. A `blank` image has one colour, and such a sound is silent."""
    about, found = model.about, Row()
    if "image" in about["takes"]:
        from PIL import Image  # late: only the models of images need Pillow

        detail = 1 if blank else int(random.choice([3, 8, 30, 200]))
        image = Image.fromarray(random.integers(0, 256, (detail, detail, 3), dtype=np.uint8))
        found |= model.image(image.resize(_IMAGES[length % len(_IMAGES)], Image.Resampling.BICUBIC))
    if "sound" in about["takes"]:
        times = np.arange(0, min(0.25 + length * _FRAME, 30), 1 / model.extractor.sampling_rate)
        tones = sum(np.sin(random.uniform(500, 9000) * times * (1 + times * random.random())) for _ in range(4))
        sound = 0.1 * tones * np.sin(random.uniform(5, 30) * times) + 0.02 * random.standard_normal(len(times))
        found |= model.sound((sound * (not blank)).astype(np.float32))
    if "text" in about["takes"]:
        found |= _tokens(model, length, random)
    if "decoder_start" in about:
        count = length if length == about["tested_length"] else 1 + length // 3
        found["decoder_input_ids"] = np.r_[about["decoder_start"], random.integers(0, about["vocabulary"], count - 1)]
    return found


def _tokens(model: Preprocessor, length: int, random: np.random.Generator) -> Row:
    """Random tokens between the special ones that the tokenizer adds.

    An odd `length` above 5 gives a pair of texts, if the tokenizer marks pairs with `token_type_ids`.
    """
    known, special = model.about["vocabulary"], [model.about.get("pad", 0), model.about.get("end")]
    found = {"input_ids": np.full(length, special[1] or 0)}
    is_special = (np.arange(length) == length - 1) & (special[1] is not None)
    if model.has_tokenizer:
        tokenizer = model.tokenizer
        known, special = min(known, len(tokenizer)), tokenizer.all_special_ids
        is_pair = length > 5 and length % 2 and "token_type_ids" in tokenizer.model_input_names
        length = max(length, tokenizer.num_special_tokens_to_add())
        found = model.text(["a " * length] * (1 + is_pair), max_length=length, return_special_tokens_mask=True)
        is_special = found.pop("special_tokens_mask")
    ordinary = np.delete(np.arange(known), [one for one in special if one is not None and one < known])
    return found | {"input_ids": np.where(is_special, found["input_ids"], random.choice(ordinary, len(is_special)))}

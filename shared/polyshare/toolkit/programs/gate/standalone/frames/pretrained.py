"""Infers the image steps of a pretrained model's preprocessor from its configuration, for standalone.onnx.

The result is a guess. comparison.py checks it against the real preprocessor.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from typing import Any

from PIL import Image

from polyshare.toolkit.data.image_plan import Step
from polyshare.toolkit.inference.pretrained.preprocessing import Preprocessor

_WARPS_FROM = 384  # pixels, from which ConvNeXT squashes an image instead of cropping it


def steps_of(preprocessor: Preprocessor) -> list[Step]:
    if timm := preprocessor.about.get("timm"):
        return list(_of_timm(timm))
    return list(_of_transformers(preprocessor.image_processor.to_dict()))


def _of_timm(config: Mapping[str, Any]) -> Iterator[Step]:
    _, *size = config["input_size"]
    larger = [math.floor(side / config["crop_pct"]) for side in size]
    yield {"resize": larger if config["crop_mode"] == "squash" else larger[:1], "filter": config["interpolation"]}
    yield {"crop": size}
    yield {"divide": 255}
    yield {"mean": config["mean"], "std": config["std"]}


def _of_transformers(config: Mapping[str, Any]) -> Iterator[Step]:
    if config.get("do_resize"):
        yield from _resizing(config)
    if config.get("do_center_crop"):
        yield _crop(config["crop_size"]["height"], config["crop_size"]["width"])
    if config.get("do_rescale"):
        yield {"divide": 1 / config["rescale_factor"]}
    if config.get("do_normalize"):
        yield {"mean": config["image_mean"], "std": config["image_std"]}
    if config.get("do_flip_channel_order"):
        yield {"order": "bgr"}


def _resizing(config: Mapping[str, Any]) -> Iterator[Step]:
    size, method = config["size"], Image.Resampling(config["resample"]).name.lower()
    side, share = size.get("shortest_edge"), config.get("crop_pct")
    if not side:
        yield {"resize": [size["height"], size["width"]], "filter": method}
    elif not share:
        yield {"resize": [side], "filter": method}
    elif side >= _WARPS_FROM:
        yield {"resize": [side, side], "filter": method}
    else:
        yield {"resize": [int(side / share)], "filter": method}
        yield _crop(side, side)


def _crop(height: int, width: int) -> Step:
    return {"crop": [height, width], "rounds_down": True}

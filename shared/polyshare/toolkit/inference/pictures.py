"""Draws boxes and masks on their images. page/static/objects.js uses the same colours."""

from __future__ import annotations

import io
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import numpy as np
from PIL import Image, ImageColor, ImageDraw, ImageFont

from polyshare.toolkit.data.files import images
from polyshare.toolkit.data.image_steps import PER_BYTE
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference.answers import AnswerBatch

_GOLDEN_ANGLE = 137  # degrees between the hues of neighbouring classes
_MASK_OPACITY = 128
_LINES_ACROSS = 300  # the longer side of a picture, in widths of a line
_TEXT_LINES = 6  # the height of a text, in widths of a line
_LEAST_TEXT = 10  # pixels


def saved(batches: Iterable[AnswerBatch], archive: Path, classes: Sequence[Any]) -> Iterator[AnswerBatch]:
    """Pass the batches on, and write each image to a ZIP file under its own name. Raises Refused."""
    with ZipFile(archive, "w") as pictures:
        for batch in batches:
            if batch.frame is None or batch.frame.source is None:
                raise Refused("--pictures needs image files, and a model that answers with boxes or a mask")
            picture = _in_colour(images.read(batch.frame.source, as_stored=not batch.frame.is_upright))
            answers = {name: arrays[0] for name, arrays in batch.outputs.items()}
            if "mask" in answers:
                _draw_mask(picture, answers["mask"])
            else:
                _draw_boxes(picture, answers, list(classes))
            content = io.BytesIO()
            picture.save(content, "PNG" if batch.frame.source.suffix == ".png" else "JPEG", compress_level=1)
            pictures.writestr(batch.frame.source.name, content.getvalue())
            yield batch


def _in_colour(image: Image.Image) -> Image.Image:
    if image.mode == images.DEEP:
        image = Image.fromarray(np.asarray(image) / PER_BYTE)
    return image.convert("RGB")


def _draw_mask(picture: Image.Image, mask: np.ndarray) -> None:
    """Tint the pixels of each class. The first class is the background, and stays unchanged."""
    for number in np.unique(mask[mask > 0]).tolist():
        picture.paste(_colour(number), mask=Image.fromarray((mask == number) * np.uint8(_MASK_OPACITY)))


def _draw_boxes(picture: Image.Image, answers: Mapping[str, np.ndarray], classes: list[Any]) -> None:
    """Draw each labelled box. Its opacity is its score, because many detectors list hundreds of unlikely boxes."""
    width = max(1, max(picture.size) // _LINES_ACROSS)
    height = max(_LEAST_TEXT, _TEXT_LINES * width)
    font = ImageFont.load_default(height)
    draw = ImageDraw.Draw(picture, "RGBA")
    found = zip(*(answers[name].tolist() for name in ("boxes", "labels", "scores")), strict=True)
    for (x1, y1, x2, y2), label, score in sorted(found, key=lambda one: one[2]):
        opacity = round(255 * min(max(score, 0), 1))
        colour = (*_colour(classes.index(label) if classes else label), opacity)
        draw.rectangle((x1, y1, max(x1, x2), max(y1, y2)), outline=colour, width=width)
        text, corner = f"{label} {score:.2f}", (x1, max(0, y1 - height - width))
        draw.rectangle(draw.textbbox(corner, text, font), fill=colour)
        draw.text(corner, text, (0, 0, 0, opacity), font)


def _colour(number: int) -> tuple[int, ...]:
    return ImageColor.getrgb(f"hsl({number * _GOLDEN_ANGLE % 360}, 100%, 60%)")

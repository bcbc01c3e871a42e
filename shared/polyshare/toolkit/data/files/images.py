"""JPEG and PNG files as pixels."""

from __future__ import annotations

import io
import warnings

import numpy as np
from PIL import Image, ImageOps, UnidentifiedImageError

from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.report import Unreadable

_FORMATS = ("JPEG", "PNG", "WEBP", "BMP", "GIF")  # downloads often have another format than their name says


def read(source: Source, size: tuple[int, int] | None, channels: int = 3, *, as_stored: bool = False) -> np.ndarray:
    """An upright image on white as uint8 (channels, height, width), scaled to `size`: height and width.

    An image `as_stored` is not turned upright, and only loses its transparency.
    """
    with naming(source.name), warnings.catch_warnings(action="ignore"):
        try:
            stored = Image.open(io.BytesIO(source.read()), formats=_FORMATS)
            image = stored if as_stored else ImageOps.exif_transpose(stored)
        except UnidentifiedImageError as error:
            raise Unreadable(f"{source.name} is not a JPEG or PNG image") from error
        except Image.DecompressionBombError as error:
            raise Unreadable(f"{source.name} has over 178 million pixels, which is the limit") from error
        if image.mode.startswith("I"):  # 16 bits, which `convert` would clip
            image = Image.fromarray((np.asarray(image) >> 8).astype(np.uint8))
        if image.has_transparency_data and not as_stored:
            image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image.convert("RGBA"))
        image = image.convert("RGB" if channels == 3 else "L")
        if size is not None:
            image = image.resize(size[::-1], Image.Resampling.BILINEAR)
        return np.atleast_3d(np.asarray(image)).transpose(2, 0, 1)

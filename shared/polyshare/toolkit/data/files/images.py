"""Decodes image files with Pillow. A grey image of 16 bits keeps all its bits."""

from __future__ import annotations

import io

from PIL import Image, ImageOps, UnidentifiedImageError

from polyshare.toolkit.data.files.sources import Source, naming
from polyshare.toolkit.data.report import Unreadable

DEEP = "I;16"  # Pillow's mode
_FORMATS = ("JPEG", "PNG", "WEBP", "BMP", "GIF")  # downloads often have another format than their name says


def read(source: Source, *, as_stored: bool = False) -> Image.Image:
    """An upright image on white, in the mode RGB or DEEP. Raises Unreadable.

    An image `as_stored` is not turned upright, and only loses its transparency.
    """
    with naming(source.name):
        image = _opened(source)
        image.load()
        if not as_stored:
            ImageOps.exif_transpose(image, in_place=True)
        if image.mode.startswith("I"):
            return image.convert(DEEP)
        if image.has_transparency_data and not as_stored:
            image = Image.alpha_composite(Image.new("RGBA", image.size, "white"), image.convert("RGBA"))
        return image if image.mode == "RGB" else image.convert("RGB")


def check(source: Source) -> None:
    """Raises Unreadable as `read` does, but faster: a JPEG file is decoded at its smallest scale."""
    with naming(source.name):
        image = _opened(source)
        image.draft(None, (1, 1))
        image.load()


def _opened(source: Source) -> Image.Image:
    try:
        return Image.open(io.BytesIO(source.read()), formats=_FORMATS)
    except UnidentifiedImageError as error:
        raise Unreadable(f"{source.name} is not a JPEG or PNG image") from error
    except Image.DecompressionBombError as error:
        raise Unreadable(f"{source.name} has over 178 million pixels, which is the limit") from error

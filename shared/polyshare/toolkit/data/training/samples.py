"""Training data that are not tables: .npz files, and files of one sample each in the folder of their class."""

from __future__ import annotations

import unicodedata
from collections import Counter
from collections.abc import Iterator, Sequence

import numpy as np

from polyshare.toolkit.data import layout
from polyshare.toolkit.data.ahead import map_ahead, usable_cores
from polyshare.toolkit.data.files import formats
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import ImagePlan
from polyshare.toolkit.data.options import Options
from polyshare.toolkit.data.report import ReadingReport, Unreadable

_MIN_IMAGES = 20  # fewer images beside a table are illustrations


def find(sources: Sequence[Source], options: Options, *, images: bool) -> layout.Splits:
    """The files of one sample each, by split; none if the data are tables. `images`: whether the trainer takes them."""
    pictures = layout.samples(sources, layout.IMAGES)
    classes = _classes(pictures)
    has_tables = any(layout.rank_table(one) < layout.DOUBTFUL_RANK or one.suffix in layout.ARRAYS for one in sources)
    prefers_images = images and classes.total() >= _MIN_IMAGES and options.target is None
    if len(classes) > 1 and (prefers_images or not has_tables):
        if not images:
            raise Unreadable("the data are images: train with --image uv:torch, or with your own code (--source)")
        return pictures
    texts = layout.samples(sources, (".csv",))
    classes = _classes(texts)
    if len(classes) > 1 and options.target is None:
        first = formats.sample(texts["train"][0], options.charset)
        if first is not None and (classes.total() > len(classes) or min(first.shape) == 1):
            return layout.samples(sources, (".npy", ".csv"))
    return layout.samples(sources, (".npy",))


def read(
    sources: Sequence[Source], options: Options, report: ReadingReport
) -> Iterator[tuple[Source, np.ndarray, np.ndarray]]:
    """Each file with its rows and labels. Damaged images are left out.

    An image is (1, 3, size, size) from 0 to 255: in uint8, or in float32 if it has 16 bits.
    """
    if sources and sources[0].suffix in layout.IMAGES:
        yield from _images(sources, options.image_size, report)
        return
    for source in sources:
        if source.suffix == ".npz":
            yield source, *_npz(source)
            continue
        x = formats.sample(source, options.charset) if source.suffix == ".csv" else formats.arrays(source)["X"]
        if x is None:
            raise Unreadable(f"{source.name} is not a sample of numbers. If it is a table, use --param target=COLUMN")
        yield source, _numbers(source, x).reshape(1, -1), _label(source)


def _images(
    sources: Sequence[Source], side: int, report: ReadingReport
) -> Iterator[tuple[Source, np.ndarray, np.ndarray]]:
    from polyshare.toolkit.data import image_steps  # late: only the trainers of images need Pillow

    plan = ImagePlan([{"resize": [side, side]}], [3, side, side], is_upright=True)

    def pixels_of(source: Source) -> np.ndarray | Unreadable:
        try:
            return image_steps.read(source, plan)[0]
        except Unreadable as error:
            return error

    for source, pixels in zip(sources, map_ahead(pixels_of, sources, usable_cores()), strict=True):
        if isinstance(pixels, Unreadable):
            report.warn(f"an image is left out: {pixels}")
        else:
            yield source, pixels[np.newaxis], _label(source)


def _label(source: Source) -> np.ndarray:
    return np.array([unicodedata.normalize("NFC", source.folders[-1])])


def _classes(splits: layout.Splits) -> Counter[str]:
    return Counter(one.folders[-1] for one in splits.get("train", []))


def _npz(source: Source) -> tuple[np.ndarray, np.ndarray]:
    arrays = formats.arrays(source)
    if "X" not in arrays or "y" not in arrays:
        raise Unreadable(f"{source.name} has {', '.join(arrays)}: it needs X and y")
    x, y = np.atleast_1d(arrays["X"], arrays["y"])
    if len(x) != y.size or not len(x):
        raise Unreadable(f"{source.name}: X has {len(x)} rows and y {y.size} labels")
    if y.dtype.kind == "f" and not np.isfinite(y).all():
        raise Unreadable(f"{source.name}: y[{np.argmin(np.isfinite(y))}] is not a finite number")
    return _numbers(source, x).reshape(len(x), -1), y.ravel().astype(np.float64 if y.dtype.kind in "fiu" else str)


def _numbers(source: Source, x: np.ndarray) -> np.ndarray:
    if x.dtype.kind not in "fiub":
        raise Unreadable(f"{source.name} has an array of {x.dtype}, not of numbers")
    return x.astype(np.float64, copy=False)

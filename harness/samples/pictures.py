"""Made-up pictures of any size, in the kinds of file that people have."""

import numpy as np
from PIL import Image

KINDS = ("jpeg", "turned jpeg", "png", "grey png", "palette png", "transparent png", "webp")
_TURNED = 6  # among the orientations of EXIF


def picture(random, height, width):
    """Coloured patches with sharp edges and some noise."""
    patches = Image.fromarray(random.integers(0, 256, (3, 4, 3), np.uint8)).resize((width, height), Image.NEAREST)
    noisy = np.asarray(patches) + random.normal(0, 12, (height, width, 3))
    return Image.fromarray(noisy.clip(0, 255).astype(np.uint8))


def save(image, path, kind):
    """Each file has the suffix .png or .jpg, whatever its content is, as downloads do."""
    path.parent.mkdir(parents=True, exist_ok=True)
    exif = Image.Exif()
    if kind == "turned jpeg":
        exif[0x112] = _TURNED
    if kind == "transparent png":
        image.putalpha(image.convert("L"))
    mode = {"grey png": "L", "palette png": "P"}.get(kind, image.mode)
    file = path.with_suffix(".jpg" if "jpeg" in kind else ".png")
    image.convert(mode).save(file, kind.split()[-1], exif=exif)
    return file

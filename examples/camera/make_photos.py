"""Draws made-up photos of washers, in a folder for each class: python make_photos.py FOLDER [SEED]"""

import math
import random
import struct
import sys
import zlib
from collections.abc import Iterator
from pathlib import Path

WIDTH, HEIGHT, COUNT = 160, 120, 60
STEEL, RUST, BELT = (190, 195, 200), (170, 80, 30), (40, 45, 40)
chance = random.Random(sys.argv[2] if len(sys.argv) > 2 else 0)  # noqa: S311


def washer(kind: str) -> Iterator[bytes]:
    """Its rows of pixels."""
    centre, radius = complex(chance.uniform(60, 100), chance.uniform(50, 70)), chance.uniform(35, 48)
    direction, light = chance.uniform(0, math.tau), chance.uniform(0.8, 1.1)
    fault = centre + 0.7 * radius * complex(math.cos(direction), math.sin(direction))

    def colour(point: complex) -> tuple[int, int, int]:
        if not 0.4 * radius < abs(point - centre) < radius:
            return BELT
        if abs(point - fault) > 0.7 * radius:
            return STEEL
        return {"good": STEEL, "rusty": RUST, "broken": BELT}[kind]

    for y in range(HEIGHT):
        pixels = ((colour(complex(x, y)), chance.uniform(0, 20)) for x in range(WIDTH))
        yield bytes(int(value * light + noise) for pixel, noise in pixels for value in pixel)


def png(rows: Iterator[bytes]) -> bytes:
    header = b"IHDR" + struct.pack(">2I5B", WIDTH, HEIGHT, 8, 2, 0, 0, 0)
    pixels = b"IDAT" + zlib.compress(b"".join(b"\0" + row for row in rows))
    chunks = (struct.pack(">I", len(one) - 4) + one + zlib.crc32(one).to_bytes(4) for one in (header, pixels, b"IEND"))
    return b"\x89PNG\r\n\x1a\n" + b"".join(chunks)


for name in ("good", "rusty", "broken"):
    folder = Path(sys.argv[1], name)
    folder.mkdir(parents=True, exist_ok=True)
    for number in range(COUNT):
        (folder / f"{number:02}.png").write_bytes(png(washer(name)))

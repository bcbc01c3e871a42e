"""Draws made-up trays with nuts and washers, and their boxes in COCO's JSON: python make_trays.py FOLDER COUNT SEED"""

import json
import random
import sys
from pathlib import Path

from PIL import Image, ImageDraw

WIDTH, HEIGHT, CELL = 192, 128, 64
CATEGORIES = [{"id": 1, "name": "nut"}, {"id": 2, "name": "washer"}]
folder, count, chance = Path(sys.argv[1]), int(sys.argv[2]), random.Random(sys.argv[3])  # noqa: S311
(folder / "images").mkdir(parents=True, exist_ok=True)

images, annotations = [], []
cells = [(x, y) for x in range(0, WIDTH, CELL) for y in range(0, HEIGHT, CELL)]
for number in range(count):
    tray = Image.frombytes("L", (WIDTH, HEIGHT), chance.randbytes(WIDTH * HEIGHT)).point(lambda level: level // 5)
    tray = tray.convert("RGB")
    draw = ImageDraw.Draw(tray)
    for left, top in chance.sample(cells, chance.randint(1, 3)):
        radius, category = chance.randint(14, 24), chance.choice(CATEGORIES)
        x, y = (start + chance.randint(radius, CELL - radius) for start in (left, top))
        colour = tuple(chance.randint(140, 230) for _ in range(3))
        if category["name"] == "nut":
            draw.regular_polygon((x, y, radius), 6, fill=colour)
        else:
            draw.circle((x, y), radius, colour)
        draw.circle((x, y), radius // 2, (25, 25, 25))
        half = round(radius * 0.87) if category["name"] == "nut" else radius
        box = {"bbox": [x - radius, y - half, 2 * radius, 2 * half], "area": 4 * radius * half, "iscrowd": 0}
        annotations.append({"id": len(annotations) + 1, "image_id": number, "category_id": category["id"], **box})
    images.append({"id": number, "file_name": f"{number:03}.png", "width": WIDTH, "height": HEIGHT})
    tray.save(folder / "images" / images[-1]["file_name"])

coco = {"info": {}, "images": images, "annotations": annotations, "categories": CATEGORIES}
(folder / "annotations.json").write_text(json.dumps(coco))

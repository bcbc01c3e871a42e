"""The mean average precision of a detector, from annotations in COCO's JSON (docs/scoring-programs.md).

polyshare evaluate MODEL --dataset DATASET --source examples/scoring/coco_map --model-inputs images \\
  --higher-is-better map --wait
"""

import argparse
import json
import os
import sys
from pathlib import Path

import numpy as np
from pycocotools.coco import COCO
from pycocotools.cocoeval import COCOeval

parser = argparse.ArgumentParser()
parser.add_argument("--annotations", default="annotations.json")
parser.add_argument("--images", default="images", help="the folder in which each image's file_name starts")
args = parser.parse_args()

truth = COCO(Path(os.environ["SM_CHANNEL_TEST"], args.annotations))
# A detector answers with the names of its classes. If it has none, its numbers must be the ids of the categories.
categories = {key: category["id"] for category in truth.cats.values() for key in (category["name"], category["id"])}

detections, unknown = [], set()
for image in truth.imgs.values():
    with np.load(Path(os.environ["SM_CHANNEL_ANSWERS"], args.images, image["file_name"] + ".npz")) as answer:
        boxes, labels, scores = (answer[name].tolist() for name in ("boxes", "labels", "scores"))
    for (left, top, right, bottom), label, score in zip(boxes, labels, scores, strict=True):
        if label not in categories:
            unknown.add(label)
            continue
        box = [left, top, right - left, bottom - top]
        detections.append({"image_id": image["id"], "category_id": categories[label], "bbox": box, "score": score})

if unknown and not detections:
    sys.exit(f"{args.annotations} has none of the detected classes: {sorted(unknown)}")
if unknown:
    print(f"these detected classes have no category, and are not scored: {sorted(unknown)}")

metrics = {"map": 0.0, "map_50": 0.0, "map_75": 0.0}
if detections:  # pycocotools can't load an empty list
    evaluation = COCOeval(truth, truth.loadRes(detections), "bbox")
    evaluation.evaluate()
    evaluation.accumulate()
    evaluation.summarize()
    metrics = dict(zip(metrics, evaluation.stats[:3].tolist(), strict=True))
Path(os.environ["SM_OUTPUT_DIR"], "metrics.json").write_text(json.dumps(metrics))

"""The intersection over union of a segmenter, from PNG masks (docs/scoring-programs.md).

polyshare evaluate MODEL --dataset DATASET --source examples/scoring/mask_iou --model-inputs images \\
  --higher-is-better mean_iou --wait

The mask of images/NAME.jpg is masks/NAME.png, and each of its pixels is the index of a class.
"""

import argparse
import json
import os
import sys
from collections import Counter
from pathlib import Path

import numpy as np
from PIL import Image
from sklearn.metrics import jaccard_score

parser = argparse.ArgumentParser()
parser.add_argument("--images", default="images")
parser.add_argument("--masks", default="masks")
parser.add_argument("--ignore", type=int, default=255, help="the value of the pixels that have no class")
args = parser.parse_args()
dataset, answers = Path(os.environ["SM_CHANNEL_TEST"]), Path(os.environ["SM_CHANNEL_ANSWERS"])

pixels = Counter()  # by true and predicted class, because all pixels together may not fit in memory
for file in json.loads((answers / "index.json").read_text())["files"]:
    mask = Path(args.masks, Path(file).relative_to(args.images)).with_suffix(".png")
    true = np.asarray(Image.open(dataset / mask), dtype=int)
    with np.load(answers / f"{file}.npz") as answer:
        if "mask" not in answer:
            sys.exit(f"the model answers with {', '.join(answer)}, and not with a mask")
        predicted = answer["mask"]  # a pixel that a crop has cut off is -1, and so counts as missed
    if true.shape != predicted.shape:
        sys.exit(f"{mask} has the shape {true.shape}, but the model's mask has {predicted.shape}")
    for true_class in np.unique(true[true != args.ignore]).tolist():
        for predicted_class, count in zip(*np.unique(predicted[true == true_class], return_counts=True), strict=True):
            pixels[true_class, predicted_class] += count

# The mean covers the classes that the masks contain, so it has the same ones for every model.
classes = sorted({true_class for true_class, _ in pixels})
if len(classes) < 2:
    sys.exit(f"apart from the ignored value {args.ignore}, the masks have only the classes {classes}")
true, predicted = zip(*pixels, strict=True)
ious = jaccard_score(true, predicted, labels=classes, average=None, sample_weight=list(pixels.values()))
metrics = {"mean_iou": ious.mean(), **{f"iou_{index}": iou for index, iou in zip(classes, ious, strict=True)}}
Path(os.environ["SM_OUTPUT_DIR"], "metrics.json").write_text(json.dumps(metrics))

"""What `polyshare run` does for train.py's model, with only ONNX Runtime: predict.py MODEL IMAGES OUT PROVIDER"""

import sys
from pathlib import Path

import numpy as np
import onnxruntime
from PIL import Image

model, images, out, provider = sys.argv[1:]
if provider == "cuda":
    onnxruntime.preload_dlls()
providers = [("CUDAExecutionProvider", {"use_tf32": 0})] if provider == "cuda" else ["CPUExecutionProvider"]
session = onnxruntime.InferenceSession(model, providers=providers)
files = sorted(Path(images).rglob("*.jpg"))
scores = []
for start in range(0, len(files), 32):
    pixels = [Image.open(file).resize((64, 64), Image.Resampling.BILINEAR) for file in files[start : start + 32]]
    x = (np.stack(pixels).transpose(0, 3, 1, 2).astype(np.float32) / 255 - 0.5) / 0.25
    scores += session.run(None, {"x": x})
np.save(out, np.concatenate(scores))

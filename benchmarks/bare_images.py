"""The least that answers images: Pillow, ONNX Runtime and two threads. It checks nothing.

python bare_images.py run MODEL.onnx SIDE FOLDER OUT.npy [THREADS]
python bare_images.py serve MODEL.onnx SIDE PORT
"""

import io
import json
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import numpy as np
import onnxruntime
from PIL import Image

MEAN, STD = np.float32([0.485, 0.456, 0.406]), np.float32([0.229, 0.224, 0.225])


class Network:
    def __init__(self, model, side, threads=0):
        options = onnxruntime.SessionOptions()
        options.intra_op_num_threads = threads
        self.session, self.side = onnxruntime.InferenceSession(model, options), int(side)

    def pixels(self, file):
        resized = Image.open(file).resize((self.side, self.side), Image.Resampling.BILINEAR)
        return ((np.asarray(resized) / np.float32(255) - MEAN) / STD).transpose(2, 0, 1)

    def scores(self, rows):
        return self.session.run(None, {"x": np.stack(list(rows))})[0]

    def of_files(self, files):
        with ThreadPoolExecutor(2) as pool:
            batches = (pool.map(self.pixels, files[start : start + 32]) for start in range(0, len(files), 32))
            return np.concatenate(list(map(self.scores, batches)))


def run(model, side, folder, out, threads=0):
    np.save(out, Network(model, side, int(threads)).of_files(sorted(Path(folder).rglob("*.jpg"))))


def serve(model, side, port):
    import uvicorn

    network = Network(model, side, threads=1)

    async def answer(scope, receive, send):
        messages = [await receive()]
        while messages[-1]["more_body"]:
            messages.append(await receive())
        file = io.BytesIO(b"".join(message["body"] for message in messages))
        body = json.dumps(network.scores([network.pixels(file)]).tolist()).encode()
        await send({"type": "http.response.start", "status": 200, "headers": [(b"content-length", b"%d" % len(body))]})
        await send({"type": "http.response.body", "body": body})

    uvicorn.run(answer, host="127.0.0.1", port=int(port), lifespan="off", access_log=False)


if __name__ == "__main__":
    {"run": run, "serve": serve}[sys.argv[1]](*sys.argv[2:])

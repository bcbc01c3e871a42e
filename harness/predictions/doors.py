"""The doors to the predictor. Each returns one number for each row, or raises Refusal."""

import json
import tempfile
import warnings
from contextlib import contextmanager
from pathlib import Path

import numpy as np
import pandas as pd

from harness.predictions.evaluator import options
from harness.samples.parcels import write
from harness.worlds.served_model import as_model, call
from polyshare.client.mlflow_model import OnnxModel
from polyshare.errors import Invalid
from polyshare.runner.hardware import unsandboxed
from polyshare.runner.hardware.model_folder import read_certificate
from polyshare.runner.hardware.providers import PROVIDERS, Target
from polyshare.runner.hardware.run import InputPath
from polyshare.runner.hardware.workbench import NotRun
from polyshare.toolkit.inference import Predictor, Refused
from polyshare.toolkit.inference.evaluation.evaluating import evaluate
from polyshare.toolkit.inference.evaluation.request import ScoringRequest

MEDIA_TYPES = {
    ".csv": "text/csv",
    ".tsv": "text/tab-separated-values",
    ".json": "application/json",
    ".jsonl": "application/jsonl",
    ".txt": "text/plain",
    ".png": "image/png",
}


class Refusal(Exception):
    pass


@contextmanager
def refusing():
    try:
        yield
    except (Refused, Invalid, NotRun) as error:
        raise Refusal(str(error)) from error


class Doors:
    def __init__(self, folder):
        self.folder, self.rules = folder, read_certificate(folder / "certificate.json").rules()
        self.predictor = Predictor(folder / "model.onnx", self.rules)
        self._mlflow = OnnxModel(str(folder / "model.onnx"))

    def python(self, data):
        """The answers as a series, with the row labels."""
        with refusing():
            return self.predictor.predict(data, paths=True).to_pandas()["logits"]

    def mlflow(self, data):
        with refusing(), warnings.catch_warnings(action="ignore"):
            found = self._mlflow.predict(data)["logits"]
        return found if isinstance(found, pd.Series) else found.ravel()

    def run(self, name, content):
        with tempfile.TemporaryDirectory() as scratch, refusing():
            given, output = InputPath("", write(Path(scratch), {name: content}) / name), Path(scratch, "out.csv")
            unsandboxed.run_unsandboxed(self.folder / "model.onnx", [given], Target(PROVIDERS["cpu"]), output=output)
            return pd.read_csv(output)["logits"].to_numpy()

    def serve(self, name, content):
        headers = {"content-type": MEDIA_TYPES[Path(name).suffix]}
        return np.array([row["logits"] for row in self._post("/predict", content, headers)["predictions"]])

    def open_inference(self, inputs):
        """`inputs` has an array for each name. Bytes travel in the binary form."""
        described, binary = [], b""
        for name, array in inputs.items():
            tensor = {"name": name, "shape": array.shape, "datatype": "BYTES" if array.dtype == object else "FP64"}
            if isinstance(array.flat[0], bytes):
                binary = b"".join(len(item).to_bytes(4, "little") + item for item in array)
                described.append(tensor | {"parameters": {"binary_data_size": len(binary)}})
            else:
                described.append(tensor | {"data": array.ravel().tolist()})
        head = json.dumps({"inputs": described}).encode()
        headers = {"inference-header-content-length": str(len(head))}
        return np.array(self._post("/v2/models/late/infer", head + binary, headers)["outputs"][0]["data"])

    def evaluate(self, files):
        """The number of rows, and the mean error of the answers against the labels y."""
        with tempfile.TemporaryDirectory() as scratch:
            request = ScoringRequest.of(options(self.rules, task="regression"))
            found = evaluate(self.folder, write(Path(scratch), files), request)
        return found["rows"], found["scores"]["mae"]["value"]

    def _post(self, path, content, headers):
        answer = call(as_model(self.predictor), path, content=content, headers=headers)
        if answer.status_code == 400:
            raise Refusal(answer.text)
        return answer.raise_for_status().json()

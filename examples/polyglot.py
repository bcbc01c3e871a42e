"""One task in four frameworks: each model is trained by the platform and translated to ONNX, then compared in a table.

Needs a running registry (polyshare up --detach), and downloads 3 GB of environments the first time.
"""

from __future__ import annotations

import statistics
import time
from dataclasses import dataclass, field
from pathlib import Path

from polyshare import Client, Model

HERE = Path(__file__).parent
LINE = "{:14} {:>12} {:>12} {:>12}  {}"


@dataclass(frozen=True)
class Framework:
    name: str
    image: str
    source: Path | None = None
    parameters: dict[str, str] = field(default_factory=dict)


FRAMEWORKS = (
    Framework("scikit-learn", "uv:sklearn", parameters={"estimator": "mlp"}),
    Framework("XGBoost", "uv:boosting", parameters={"estimator": "xgboost"}),
    Framework("TensorFlow", "uv:translator-tensorflow", HERE / "polyglot/tensorflow"),
    Framework("PyTorch", "uv:translator-torch", HERE / "polyglot/torch"),
)


def main() -> None:
    with Client() as client:
        dataset = client.add_dataset(HERE / "digits", name="digits", metadata={"licence": "CC BY 4.0"})
        models = [
            client.add_model(dataset=dataset.id, image=one.image, source=one.source, parameters=one.parameters)
            for one in FRAMEWORKS
        ]
        for model in models:
            wait(client, model.id)
            wait(client, client.translate(model.id).id)
        print(LINE.format("TRAINED WITH", "NATIVE", "ONNX", "ONE ROW", "CLASS AGREEMENT"))
        for framework, model in zip(FRAMEWORKS, models, strict=True):
            print(LINE.format(framework.name, *compare(client, model.id)))


def wait(client: Client, reference: str) -> None:
    for status in client.follow(reference):
        print(reference, status.state, flush=True)


def compare(client: Client, model: str) -> list[str]:
    """The sizes, the time for one prediction, and the agreement that the certificate states."""
    native_size = sum(file.size for file in client.files(model) if file.path != "signature.json")
    certificate = client.certificate(model)
    classes = certificate.class_agreement[0]
    return [
        f"{native_size:,} B",
        f"{certificate.onnx.size:,} B",
        f"{milliseconds(client.load(model, threads=1)):.3f} ms",
        f"{classes.agreeing} of {classes.rows} ({classes.origin}), at least {classes.lower_bound:.4f}",
    ]


def milliseconds(model: Model) -> float:
    """The median time for one digit."""
    pixels = [[float(pixel) for pixel in (HERE / "digit.csv").read_text().splitlines()[-1].split(",")]]
    times = []
    for _ in range(200):
        began = time.perf_counter()
        model.predict(pixels)
        times.append(time.perf_counter() - began)
    return 1000 * statistics.median(times)


if __name__ == "__main__":
    main()

"""The trainers of uv:tensorflow, uv:torch and uv:jax: their models are reproducible, learn, and are translated."""

from __future__ import annotations

from pathlib import Path

import httpx
import numpy as np
import pytest

from harness.paths import CACHE
from harness.samples.parcels import write
from harness.servers.job_platform import Platform
from harness.translation.evaluations import evaluated
from harness.translation.workshop import Workshop
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment
from polyshare.runner.translation import certificate

pytestmark = pytest.mark.exhaustive

NAMES = ("tensorflow", "torch", "jax")


def rows(*, words: bool) -> bytes:
    """Three columns, one of them constant, and a label or number that depends on the other two."""
    random = np.random.default_rng(0)
    x = random.normal(size=(200, 2)) * [1, 100] + [0, 1000]
    kinds = (x[:, 0] > 0).astype(int) + (x[:, 1] > 1050)
    last = [("low", "middle", "high")[k] for k in kinds] if words else (300 * x[:, 0] - x[:, 1]).tolist()
    return ("a,b,c,kind\n" + "".join(f"{p},{q},7,{y}\n" for (p, q), y in zip(x, last, strict=True))).encode()


def trained(platform: Platform, client: httpx.Client, place: Path, name: str, data: bytes, **parameters: object):
    """The test rows are the training rows, so their scores have the prefix optimistic_."""
    pinned = environment.resolve_environment(f"uv:{name}")
    inputs = {"train": {"d.csv": data}, "test": {"t.csv": data}, "base": parameters.pop("base", {})}
    job = platform.add("train", inputs, environment=pinned, parameters=parameters, wall=200)
    place.mkdir()
    perform(job, client, Workspace(place, CACHE))
    completion = platform.completions[job.id]
    if completion["outcome"] == "trained":
        return completion, platform.result(job)
    return completion | {"reason": platform.whole_reason(job)}, {}


@pytest.mark.parametrize("estimator", ["mlp", "mlp_regressor"])
@pytest.mark.parametrize("name", NAMES)
def test_training_is_reproducible_and_the_model_translates(name, estimator, platform, client, tmp_path) -> None:
    given = {"data": rows(words=estimator == "mlp"), "estimator": estimator, "hidden_layer_sizes": [16, 8]}
    first, files = trained(platform, client, tmp_path / "1", name, **given)
    assert first["outcome"] == "trained", first["reason"]
    assert trained(platform, client, tmp_path / "2", name, **given)[1] == files
    assert first["metadata"]["framework"] == ("pytorch" if name == "torch" else name)
    score = first["metadata"]["metric_optimistic_accuracy" if estimator == "mlp" else "metric_optimistic_r2"]
    assert score == pytest.approx(first["metadata"]["metric_train_score"], abs=1e-6)
    assert score > 0.9
    model = tmp_path / "trained" / "model"
    model.mkdir(parents=True)
    for file, data in files.items():
        (model / file).write_bytes(data)
    made = Workshop(tmp_path / "w").translate(model.parent)
    assert certificate.decode_certificate(made.certificate.read_bytes()).verdict == "agrees"
    folder = write(tmp_path / "data", {"t.csv": given["data"]})
    for metric, found in evaluated(made, folder, tmp_path / "out")["scores"].items():
        assert found["value"] == pytest.approx(first["metadata"][f"metric_optimistic_{metric}"], rel=1e-4)


@pytest.mark.parametrize("name", ["tensorflow", "torch"])
def test_training_continues_from_a_base_model(name, platform, client, tmp_path) -> None:
    few = {"hidden_layer_sizes": [16], "max_iter": 2}
    first, files = trained(platform, client, tmp_path / "1", name, rows(words=True), **few | {"max_iter": 30})
    again, _ = trained(platform, client, tmp_path / "2", name, rows(words=True), **few, base=files)
    fresh, _ = trained(platform, client, tmp_path / "3", name, rows(words=True), **few)
    scores = [one["metadata"]["metric_optimistic_accuracy"] for one in (first, again, fresh)]
    assert min(scores[:2]) > scores[2] + 0.1, "two epochs alone are not enough"
    other = rows(words=True).replace(b"middle", b"high")
    fewer, _ = trained(platform, client, tmp_path / "4", name, other, max_iter=30, base=files)
    assert fewer["metadata"]["metric_optimistic_accuracy"] > 0.8, "it has a new last layer for two classes"
    completion, _ = trained(platform, client, tmp_path / "5", name, rows(words=False), base=files)
    assert "answers with classes and not numbers" in completion["reason"]


@pytest.mark.parametrize(
    ("parameters", "reason"),
    [
        ({"depth": 3}, "there is no parameter 'depth'; there are target, estimator, seed"),
        ({"hidden_layer_sizes": [0]}, "hidden_layer_sizes is a list of up to 20 sizes"),
        ({"learning_rate_init": -1}, "learning_rate_init is a number above 0"),
        ({"estimator": "mlp_regressor"}, "a regressor needs a target of numbers"),
        ({"target": "weight"}, "d.csv has no column 'weight'"),
    ],
)
@pytest.mark.parametrize("name", NAMES)
def test_invalid_training_parameters_are_reported(name, parameters, reason, platform, client, tmp_path) -> None:
    completion, _ = trained(platform, client, tmp_path / "1", name, rows(words=True), **parameters)
    assert completion["outcome"] == "failed"
    assert reason in completion["reason"]


def test_infinities_are_rejected_with_advice(platform, client, tmp_path) -> None:
    completion, _ = trained(platform, client, tmp_path / "1", "tensorflow", b"a,b,y\n1,2,0\ninf,3,1\n4,5,0\n")
    assert completion["outcome"] == "failed"
    assert "d.csv, line 3, column 'a' is infinite" in completion["reason"]

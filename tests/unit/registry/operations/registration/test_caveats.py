"""A training that reserves a GPU in vain is registered, with a warning in every interface."""

from dataclasses import replace

import pytest

from harness.clients.page_requests import get, send
from harness.worlds.http_world import HttpWorld
from harness.worlds.world import IMAGE
from polyshare.runner.jobs import idle_gpus
from polyshare.runner.sandbox import definitions, environment

WARNING = "TensorFlow in uv:tensorflow runs on the CPU: use --image uv:tensorflow-gpu, or train with --gpus 0"


def warnings(image, *, gpus=1, program=None, packages=(), **parameters):
    training = {"environment": image, "limits": {"gpus": gpus}, "program": program, "parameters": parameters}
    return idle_gpus.idle_gpu_warnings(training, packages)


@pytest.fixture
def http(tmp_path):
    made = HttpWorld(tmp_path)
    made.world.dataset(name="digits")
    made.world.settle(sweeps=2)
    return made


@pytest.mark.parametrize("name", [name for name in definitions.environment_names() if definitions.translator_of(name)])
def test_exactly_the_environments_without_cuda_get_a_warning(name):
    packages = environment.versions(f"uv:{name}")
    has_cuda = any(package.startswith("nvidia-") for package in packages) or name == "boosting-gpu"  # inside its wheel
    pinned = definitions.pin_environment(f"uv:{name}")
    assert bool(warnings(pinned)) == bool(warnings(pinned, program="train.py")) == (not has_cuda)
    assert not warnings(pinned, gpus=0)


@pytest.mark.parametrize(
    ("image", "choices", "warns"),
    [
        (IMAGE, {}, False),
        ("uv:trainer-tensorflow", {}, True),
        ("uv:boosting-gpu", {"estimator": "xgboost_regressor"}, False),
        ("uv:boosting-gpu", {"estimator": "lightgbm"}, True),
        ("uv:boosting-gpu", {"estimator": "lightgbm", "program": "train.py"}, False),
        ("uv:boosting", {"estimator": "catboost"}, True),
        ("uv:boosting", {"estimator": "catboost", "task_type": "GPU"}, False),
        ("uv:jax", {"program": "train.py", "packages": ["jax-cuda12-plugin"]}, False),
        ("uv:jax", {"program": "train.py", "packages": ["tqdm"]}, True),
    ],
)
def test_the_estimator_and_own_packages_count(image, choices, warns):
    assert bool(warnings(image, **choices)) == warns


def test_http(http):
    body = {"dataset": "acme/digits", "image": "uv:tensorflow"}
    reply = http.call("register_model", "POST", "/", body | {"gpus": 1})
    assert reply.status == 201
    assert WARNING in reply.json["warnings"][0]
    assert http.call("register_model", "POST", "/", body).json["warnings"] == []


def test_page(http):
    started = send(http, "/train", dataset="acme/digits", image="uv:tensorflow", gpus="1")
    model = started.headers["location"].rpartition("/")[2]
    assert WARNING in get(http, f"/assets/{model}").body.decode()


def test_mlaas_where_only_the_operator_can_reserve_a_gpu(http):
    def train():
        model = {"developer_id": "dora", "organization_id": "acme", "train_image": "uv:tensorflow"}
        dataset = {"dataset_id": http.call("query_status", "GET", "/acme/digits").json["id"]}
        reserved = http.call("mlaas", "POST", "/model", {"model_params": model, "data_params": dataset})
        return http.call("mlaas", "POST", f"/train/{reserved.json['model_id']}", {}).json

    assert train().keys() == {"model_id", "state", "contract"}
    http.world.ports = replace(http.world.ports, settings=replace(http.world.ports.settings, job_limits={"gpus": 1}))
    assert WARNING in train()["warnings"][0]

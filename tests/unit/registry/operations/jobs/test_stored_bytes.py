"""The bytes of requests. They are stored and hashed, so they must be the same in every release."""

import json
from hashlib import sha256

import msgspec
import pytest

from harness.worlds.scored_models import add_model, add_rows, translation
from harness.worlds.world import IMAGE, World
from polyshare.core.domain.job_request import EvaluationRequest, TrainingRequest, TranslationRequest
from polyshare.registry.catalogue.assets import read_asset
from polyshare.registry.catalogue.tables import assets
from polyshare.registry.operations.registration.declare import commitment_of
from polyshare.runner.sandbox.environment import resolve_environment

CODE = {"main.py": b"print(1)\n"}
CODE_ROOT = "d4cd160c570444483ac523916bbea6976a51617b397554c2e33d2d74139c90df"
ORIGIN = {"author": "a38a3733eb4d65fb5209e5f3b291f338344c6d2c76166ffe642fe1307b201156", "foreign_inputs": False}


@pytest.fixture
def world():
    return World(settings={"gpu_types": ("a100",), "job_seconds": 600})


def commitment(world, asset):
    return commitment_of(read_asset(world.row(assets, asset)))


def assert_stored(world, asset, kind, expected):
    row = world.row(assets, asset.id)
    assert json.dumps(row.request) == json.dumps(expected)  # with the order of the fields, and 1 unlike 1.0
    canonical = json.dumps(expected, sort_keys=True, separators=(",", ":"))
    assert row.content_root == sha256(canonical.encode()).digest()
    assert msgspec.convert(row.request, kind) == expected  # the type describes every field


def test_request_of_a_training_with_defaults(world):
    dataset = world.dataset()
    model = world.model(dataset.id)
    expected = {
        "schema": "polyshare/training/1",
        "environment": IMAGE,
        "program": None,
        "seed": world.row(assets, model.id).request["seed"],  # a random one
        "parameters": {},
        "inputs": {"dataset": commitment(world, dataset.id)},
        "limits": {"wall_seconds": 600},
        "chosen_limits": [],
        "translate": True,
        "allow_revoked": False,
        "origin": ORIGIN,
        "source": None,
    }
    assert_stored(world, model, TrainingRequest, expected)


def test_request_of_a_training_with_all_options(world):
    dataset, parameters = world.dataset(), {"rate": 0.5, "depth": 3, "loss": "log"}
    options = {"program": "main.py", "gpus": 1, "gpu_type": "a100", "translate": False, "allow_revoked": True}
    expected = {
        "schema": "polyshare/training/1",
        "environment": IMAGE,
        "program": "main.py",
        "contract": 7,
        "seed": 7,
        "parameters": parameters,
        "inputs": {"dataset": commitment(world, dataset.id)},
        "limits": {"wall_seconds": 600, "gpus": 1},
        "chosen_limits": ["gpus"],
        "gpu_type": "a100",
        "translate": False,
        "allow_revoked": True,
        "origin": ORIGIN,
        "source": CODE_ROOT,
    }
    model = world.model(dataset.id, source=CODE, parameters=parameters, seed=7, **options)
    assert_stored(world, model, TrainingRequest, expected)


@pytest.mark.parametrize("options", [{}, {"dtype": "int8", "max_loss": 0.25, "example": True, "file": "model.onnx"}])
def test_request_of_a_translation(world, options):
    model = world.imported(translation(), metadata={"framework": "onnx"})
    body, inputs = {"model": model.id, "opset": 17, **options}, {"model": commitment(world, model.id)}
    if "example" in options:
        body["example"] = world.dataset().id
        inputs["dataset"] = commitment(world, body["example"])
    expected = {
        "schema": "polyshare/translation/1",
        "environment": resolve_environment("uv:translator-onnx"),
        "gate": resolve_environment("uv:gate"),
        "opset": 17,
        **options,
        "inputs": inputs,
        "limits": {"wall_seconds": 600},
        "allow_revoked": False,
        "source": None,
    }
    assert_stored(world, world.post("translate", "/", body), TranslationRequest, expected)


def test_request_of_an_evaluation(world):
    model, dataset = add_model(world), add_rows(world)
    translated = world.post("translate", "/", {"model": model.id})
    expected = {
        "schema": "polyshare/evaluation-request/1",
        "environment": resolve_environment("uv:gate"),
        "inputs": {"translation": commitment(world, translated.id), "test": commitment(world, dataset.id)},
        "parameters": {"target": "late"},
        "by": None,
        "least_rows": 1,
        "blind": False,
        "limits": {"wall_seconds": 600},
        "allow_revoked": False,
        "source": None,
    }
    body = {"model": model.id, "dataset": dataset.id, "parameters": {"target": "late"}}
    assert_stored(world, world.post("evaluate", "/", body), EvaluationRequest, expected)

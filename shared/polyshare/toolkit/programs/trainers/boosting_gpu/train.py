"""The trainer of uv:boosting, with XGBoost on the training's GPU: the default trainer of uv:boosting-gpu.

XGBoost itself falls back to the CPU if it can't use the GPU. This trainer fails instead.
"""

from __future__ import annotations

import json
import os

import numpy as np
import xgboost

from polyshare.toolkit.programs.trainers.boosting import train as boosting
from polyshare.toolkit.programs.trainers.common import data


def train() -> None:
    parameters = data.parameters()
    has_gpu = int(os.environ.get("SM_NUM_GPUS", "0")) > 0
    is_xgboost = parameters.get("estimator", "xgboost") in ("xgboost", "xgboost_regressor")
    if not has_gpu or not is_xgboost or parameters.get("device") == "cpu":
        return boosting.train()
    _check_gpu()
    print("XGBoost uses the GPU")
    return boosting.train(defaults={"device": "cuda"})


def _check_gpu() -> None:
    """Raises Refused unless XGBoost grows a tree on the GPU."""
    advice = "check NVIDIA's driver with nvidia-smi, or train with --gpus 0"
    rows = xgboost.DMatrix(np.eye(2), label=[0, 1])
    try:
        booster = xgboost.train({"device": "cuda"}, rows, num_boost_round=1)
    except xgboost.core.XGBoostError as error:
        raise data.Refused(f"XGBoost can't use the GPU: {advice}. It says: {error}") from error
    used = json.loads(booster.save_config())["learner"]["generic_param"]["device"]
    if used == "cpu":
        raise data.Refused(f"XGBoost finds no GPU: {advice}")


def main() -> None:
    data.main(train)

"""Gives a Booster of XGBoost or LightGBM the interface of an estimator of scikit-learn."""

from __future__ import annotations

from typing import Any

import pandas as pd

from polyshare.toolkit.programs.translators.sklearn import estimator_parts


class BoosterEstimator:
    """Wraps a Booster. `module` is xgboost_model or lightgbm_model. A classifier's classes are the codes 0, 1, …"""

    def __init__(self, booster: Any, module: Any) -> None:
        trees = module.trees(booster, [])
        self.classes_ = trees.classes
        self.n_features_in_ = trees.width
        self.feature_names = estimator_parts.feature_names(booster)
        self.missing = getattr(booster, "missing", None)
        self._estimator_type = "classifier" if trees.classes else "regressor"
        self._answer = module.answer(booster, [])

    def predict(self, data: Any) -> Any:
        return self._outputs(data)["label" if self.classes_ else "prediction"]

    def predict_proba(self, data: Any) -> Any:
        return self._outputs(data)["probabilities"]

    def _outputs(self, data: Any) -> Any:
        return self._answer(data.infer_objects() if isinstance(data, pd.DataFrame) else data)

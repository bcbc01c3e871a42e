"""The translator of XGBoost, LightGBM and CatBoost."""

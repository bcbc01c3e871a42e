"""Retraining: when a dataset gets a new version, an alias's rule trains, evaluates and promotes a model."""

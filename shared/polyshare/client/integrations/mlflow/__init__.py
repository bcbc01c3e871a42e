"""Connects MLflow and the registry, in both directions.

With `plugins`, MLflow loads and registers the registry's models. `origin` and `importing` copy models from an MLflow
registry. Stored models name `polyshare.client.mlflow_model` as their loader, so that module must keep its path.
"""

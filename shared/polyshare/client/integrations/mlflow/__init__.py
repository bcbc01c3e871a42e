"""MLflow.

With `plugins`, MLflow loads and registers the registry's models. `origin` and `importing` copy models from an MLflow
registry. Stored models name their loader `polyshare.client.mlflow_model`, so that module stays there.
"""

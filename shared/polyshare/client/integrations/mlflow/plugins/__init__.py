"""MLflow's plugins: it loads and registers models of the registry. Everything that it downloads is verified first.

mlflow.pyfunc.load_model("polyshare:/acme/digits@3")

mlflow.set_registry_uri("polyshare:")  # or the variable MLFLOW_REGISTRY_URI
mlflow.pyfunc.load_model("models:/acme.digits/3")
mlflow.register_model(f"runs:/{run_id}/model", "acme.digits")

MLflow loads this package while it is imported itself, so other modules import `mlflow` first.
"""

from polyshare.client.integrations.mlflow.plugins.artifacts import Artifacts as Artifacts
from polyshare.client.integrations.mlflow.plugins.model_registry import Registry as Registry

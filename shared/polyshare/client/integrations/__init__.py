"""Other tools: MLflow, fsspec, notebooks, and exported formats."""

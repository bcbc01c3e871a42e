"""Other tools: MLflow, fsspec, and exported formats."""

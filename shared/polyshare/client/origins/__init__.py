"""Files to register that are not on this machine: at a URL, on the Hugging Face Hub, or in an MLflow registry."""

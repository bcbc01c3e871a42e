"""The trainer of uv:boosting."""

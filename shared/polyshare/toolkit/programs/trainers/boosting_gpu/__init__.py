"""The trainer of uv:boosting-gpu."""

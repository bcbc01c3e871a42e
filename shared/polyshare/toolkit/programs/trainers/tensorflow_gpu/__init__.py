"""The trainer of uv:tensorflow-gpu."""

"""The trainer of uv:tensorflow."""

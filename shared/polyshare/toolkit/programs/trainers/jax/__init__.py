"""The trainer of uv:jax."""

"""The trainer of uv:torch."""

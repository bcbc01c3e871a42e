"""The trainer of uv:sklearn. The trainer of uv:boosting builds on it."""

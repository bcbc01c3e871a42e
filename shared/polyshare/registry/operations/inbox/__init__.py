"""Datasets that arrive in the inbox bucket, without an API call."""

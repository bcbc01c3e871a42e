"""Keeps the profiles that earlier releases saved usable."""

"""Reads the documents and attestations that earlier releases wrote, and converts them to today's values."""

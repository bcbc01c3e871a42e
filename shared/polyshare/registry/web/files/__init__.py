"""Requests and responses that carry users' files: forms, streams, signed uploads and downloads."""

"""Registers the datasets that arrive in the inbox bucket, without an API call.

A *source* is a folder or a single file in the inbox. Its *marker* is the object that says that its upload is complete:
`dataset.json`, `_SUCCESS`, or the single file itself. A *drop* is one upload of a marker, with the files that the
source had then. An *ingest* is the job that copies and hashes the files of a drop.
"""

"""Uploading, downloading and reading the files of assets."""

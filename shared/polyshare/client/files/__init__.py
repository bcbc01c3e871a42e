"""Uploads, downloads and reads the files of assets.

A large file is transferred in parts, each with its own hash. The small files of a large asset are stored together in
packs, which are tar files.
"""

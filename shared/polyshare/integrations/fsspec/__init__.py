"""The file system polyshare://, which fsspec loads by an entry point."""

"""The name of polyshare.sandbox.environment in programs for release 0.1.0."""

from polyshare.sandbox.definitions import environment_folder, folder_digest, names
from polyshare.sandbox.environment import digest_of, machine_class, prepare, resolve

__all__ = ["digest_of", "environment_folder", "folder_digest", "machine_class", "names", "prepare", "resolve"]

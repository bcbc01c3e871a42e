"""A client's connection to the registry, and its requests to the functions."""

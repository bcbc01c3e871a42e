"""The translator of PyTorch, and of the libraries that are built on it."""

"""Reads the PyTorch modules that the observers of earlier releases recorded."""

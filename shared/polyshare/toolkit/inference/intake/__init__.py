"""Converts any object that a caller passes to the predictor into files, a table, rows or tensors.

The object's types and names decide the conversion, and never the look of its values. `named.take` is the entry point.
It passes the containers without names to `unnamed`.
"""

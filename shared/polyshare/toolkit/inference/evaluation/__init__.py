"""Scores a translation (an ONNX model) on labelled data (docs/scores.md). `evaluating.evaluate` is the entry point.

There are two passes over the data. The first reads the labels and the groups, so that most refusals come before the
model runs. The second gives the other columns of the labelled rows to the predictor.
"""

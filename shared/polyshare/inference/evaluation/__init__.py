"""Scores a translation on labelled data (docs/scores.md). `evaluating.evaluate` is the entry point.

The data are read twice. The first pass reads only the labels and the groups, so that most refusals come before the
model runs. The second pass gives the other columns of the labelled rows to the predictor.
"""

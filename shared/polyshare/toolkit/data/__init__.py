"""Loads users' data by the rules in docs/data.md, for trainers, translation checks, `run`, MLflow and the page.

`files` turns a file into a table of cells, and `cells` turns a column into numbers, dates or categories. `training`
infers the features from the training data, and `encoding` applies them to all later rows. X is the matrix of these
features, and a *gap* is a missing value.

Job environments get a copy of this package, so it imports nothing else from polyshare.
"""

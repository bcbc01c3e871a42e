"""Reads users' data by the rules in docs/data.md, for trainers, the gate, `run`, MLflow and the page.

`files` turns a file into a table of cells, and `cells` a column into numbers, dates or categories. `encoding` infers
the features from the training data, and applies them to all later rows.

Job environments get a copy of this package, so it imports nothing else from polyshare.
"""

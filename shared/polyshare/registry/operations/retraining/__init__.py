"""Retraining: when a dataset gets a new version, an alias's rule trains, evaluates and promotes a model.

`rounds` advances each such round. The function `sweep` calls it for all rules, and `translate` calls it when a job's
result is on the ledger. `verdict` decides the outcome, and moves the alias in the transaction that ends the round.
catalogue/skipped.py derives from the alias's moves which versions a plain name skips.
"""

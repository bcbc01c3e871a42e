"""Checks of the registry itself: its ledger over time, and its trainings."""

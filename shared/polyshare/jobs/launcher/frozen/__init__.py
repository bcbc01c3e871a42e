"""How revisions 3 and 4 of the contract took a model from the working folder.

Their trainings must repeat as they ran, so the behaviour of this package never changes, not even to fix a fault.
It shares `file_kinds` and the readers of `polyshare.toolkit.model_files` with the current revision. A test fails if one
of those changes: then copy its earlier version here first.
"""

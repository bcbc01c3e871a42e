"""Reads users' data, and trains, observes, converts and runs their models (docs/toolkit.md).

Jobs' environments get copies of its parts, so it imports nothing else of polyshare. The registry's operations and the
verifier use only `reports`, `evaluation_options` and `pickled`, which import neither numpy nor Arrow.
"""

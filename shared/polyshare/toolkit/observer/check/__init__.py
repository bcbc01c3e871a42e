"""The observer's second phase, which finds out how a training program turned the registered data into model inputs.

It parses the data with polyshare's loader, applies the preprocessing that the first phase saw, and compares the result
with the sampled inputs. `description` is the entry point.
"""

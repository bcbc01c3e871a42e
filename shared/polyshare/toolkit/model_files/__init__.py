"""Recognises the files of models by their content, without running their code.

The launcher and the jobs' environments have a copy of this package, so it imports only the standard library.
"""

"""Recognises the models whose format (polyshare.toolkit.model_files) does not determine their framework.

Only names and first bytes are read, in bounded memory. Nothing here loads a model, because that would run its code.
"""

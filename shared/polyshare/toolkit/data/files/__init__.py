"""Parses the bytes of a file into a table of cells, or into pixels."""

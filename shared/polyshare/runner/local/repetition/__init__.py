"""Compares the files of a repeated training with the registered ones, and explains their differences."""

"""The chain of one machine: anvil, its journal, and the log that vouches for its blocks."""

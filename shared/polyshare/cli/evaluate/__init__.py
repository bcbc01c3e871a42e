"""The commands under Evaluate in `polyshare --help`."""

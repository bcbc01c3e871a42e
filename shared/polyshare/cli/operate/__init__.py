"""The commands under Operate in `polyshare --help`."""

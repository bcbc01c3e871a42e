"""The commands under Share in `polyshare --help`."""

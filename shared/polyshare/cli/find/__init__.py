"""The commands under Find in `polyshare --help`."""

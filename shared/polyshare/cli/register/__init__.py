"""The commands under Register in `polyshare --help`."""

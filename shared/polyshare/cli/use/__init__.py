"""The commands under Use in `polyshare --help`."""

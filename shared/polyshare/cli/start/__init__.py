"""The commands under Start in `polyshare --help`."""

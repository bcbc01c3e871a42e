"""`polyshare serve`, and the option `--watch` of `polyshare fetch`."""

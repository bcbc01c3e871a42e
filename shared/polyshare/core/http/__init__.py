"""The parts of an HTTP server that the functions and `polyshare serve` share."""

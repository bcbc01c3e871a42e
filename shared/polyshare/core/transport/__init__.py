"""HTTP connections, and transfers of files over them."""

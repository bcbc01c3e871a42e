"""Only the former path of `python -m polyshare.page.runtime`."""

"""This is a package, so that its tests share the fixtures of conftest.py, which end after the last of them."""

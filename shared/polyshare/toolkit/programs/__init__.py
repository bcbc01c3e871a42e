"""The programs that run inside jobs. Each `uv:` environment in shared/environments names the packages that it contains.

They import frameworks that only those environments have. The rest of the library imports only `signature`.
"""

"""`python -P function_server.py PORT` runs FUNCTION_TARGET as the images do, but on 127.0.0.1."""

import os
import sys

import uvicorn

from polyshare.registry.web import serve


class LocalConfig(uvicorn.Config):
    def __init__(self, application, **options):
        super().__init__(application, **options | {"host": "127.0.0.1"})


if __name__ == "__main__":
    os.environ["PORT"], uvicorn.Config = sys.argv[1], LocalConfig
    sys.exit(serve.main())

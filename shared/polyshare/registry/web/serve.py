"""`python -m polyshare.registry.web.serve` runs the function named by FUNCTION_TARGET on PORT, as the images do.

It runs functions-framework's ASGI application under uvicorn. On SIGTERM or SIGINT it finishes the requests in flight,
sends their events and exits with 0. It can run as process 1.
"""

from __future__ import annotations

import logging
import os
import signal
import sys
from collections.abc import Callable
from pathlib import Path
from types import FrameType

from polyshare.toolkit.starting import lasting_imports

with lasting_imports():  # pauses the garbage collector during these imports, which saves a tenth of a function's start
    import uvicorn
    from functions_framework.aio import create_asgi_app
    from starlette.applications import Starlette

    from polyshare.core.http.connection import LimitedProtocol
    from polyshare.core.telemetry import logs
    from polyshare.errors import Misconfigured, PolyshareError
    from polyshare.registry import bootstrap
    from polyshare.registry.web import process

_SHUTDOWN_SECONDS = 25  # for requests in flight: by default, Kubernetes kills a container after 30
# Whole fleets of devices long-poll these functions, so thousands of requests can wait at once. Their processes need a
# higher limit of open files: see `process.prepare`.
_WITH_FLEETS = ("prove", "query_status")


def main() -> int:
    logs.configure(as_json=not sys.stdout.isatty())
    os.environ.setdefault("POLYSHARE_BACKGROUND", "true")
    log = logging.getLogger("polyshare")
    try:
        function, port = _function(), _port()
    except PolyshareError as error:
        log.error(error.message)
        return 78  # EX_CONFIG
    config = uvicorn.Config(
        application(function),
        host="",  # all addresses, of both versions of IP
        port=port,
        http=LimitedProtocol,
        lifespan="off",
        log_config=None,
        access_log=False,
        server_header=False,
        timeout_graceful_shutdown=_SHUTDOWN_SECONDS,
    )
    for number in (signal.SIGTERM, signal.SIGINT):  # uvicorn raises the signal again when it ends
        signal.signal(number, lambda *_: None)
    server = _Server(config)
    server.run()
    with logs.about(function=function):
        bootstrap.close()
        if server.started:
            log.info("ended")
    return 0 if server.started else 1


def application(function: str) -> Starlette:
    """Import a function's handler, and return its ASGI application. Call it only when a process starts."""
    if function in _WITH_FLEETS:
        process.prepare()
    create: Callable[[str, str, str], Starlette] = create_asgi_app  # it has no annotations
    with lasting_imports():
        return create(function, str(source(function)), "http")


class _Server(uvicorn.Server):
    def handle_exit(self, sig: int, frame: FrameType | None) -> None:
        bootstrap.begin_ending()
        super().handle_exit(sig, frame)


def _function() -> str:
    name = os.environ.get("FUNCTION_TARGET", "")
    if not name.isidentifier() or not source(name).is_file():
        raise Misconfigured(
            f"FUNCTION_TARGET is {name!r}, which is not a function: set it to the name of a folder in functions/"
        )
    return name


def source(function: str) -> Path:
    """A function's handler, in the repository's folder functions/. The wheel has that folder inside the package."""
    package = Path(__file__).parents[2]
    packaged = package / "functions"
    folder = packaged if packaged.is_dir() else package.parents[1] / "functions"
    return folder / function / "handler.py"


def _port() -> int:
    port = os.environ.get("PORT", "8080")
    if not port.isdecimal() or not 0 < int(port) < 65536:
        raise Misconfigured(f"PORT is {port!r}: set it to a number from 1 to 65535")
    return int(port)


if __name__ == "__main__":
    sys.exit(main())

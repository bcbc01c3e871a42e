"""Opens a secret sign-in link in the user's browser, for `polyshare web`.

All users of a machine can see a command's arguments, so the browser gets the link through a local redirect instead.
"""

from __future__ import annotations

import os
import sys
import time
import webbrowser
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

_SECONDS = 20.0


def open_link(link: str) -> bool:
    """Open a local page that redirects only this user to the link. Returns False if no browser requested the page."""

    class Redirect(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path == "/" and _is_ours(self.client_address[1]):
                self.send_response(303)
                self.send_header("location", link)
                self.server.done = True  # type: ignore[attr-defined]
            else:
                self.send_response(404)
            self.end_headers()

        def log_message(self, *_: object) -> None:
            pass

    with ThreadPoolExecutor(1) as pool, HTTPServer(("127.0.0.1", 0), Redirect) as server:
        server.timeout, server.done = 0.5, False  # type: ignore[attr-defined]
        # Python waits until a browser that runs in the terminal is closed.
        opening = pool.submit(webbrowser.open, f"http://127.0.0.1:{server.server_port}/")
        end = time.monotonic() + _SECONDS
        while not server.done and time.monotonic() < end:  # type: ignore[attr-defined]
            if opening.done() and not opening.result():
                return False
            server.handle_request()
        return bool(server.done)  # type: ignore[attr-defined]


def _is_ours(port: int) -> bool:
    """Whether the local connection from this port belongs to our user, or to root. True if the system can't tell."""
    if sys.platform != "linux":
        return True
    try:
        lines = Path("/proc/net/tcp").read_text().splitlines()[1:]
    except OSError:
        return True
    local = f"0100007F:{port:04X}"
    return any(fields[1] == local and int(fields[7]) in (0, os.getuid()) for fields in map(str.split, lines))

"""HTTP connections on httpx, which another thread can interrupt."""

from __future__ import annotations

import os
import socket
import ssl
import threading
import urllib.request
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from typing import Any
from weakref import WeakSet

import httpx

from polyshare.core.transport.httpcore_internals import read_large_blocks
from polyshare.core.transport.tls import LOCAL, trusting
from polyshare.errors import Invalid, PolyshareError

_CONNECT_SECONDS = 10.0
_LARGEST_REPLY = 256 * 1024 * 1024  # bytes: an asset document of 100,000 files is some 30 MB


class Aborted(PolyshareError):
    """Stopped because another transfer failed or the user interrupted."""


class Connections:
    """A thread-safe pool. It follows HTTP_PROXY, HTTPS_PROXY and NO_PROXY.

    Requests to this machine use only a proxy on this machine, and only if NO_PROXY is set and empty.

    It uses httpx's transports, because httpx.Client logs signed URLs.
    """

    def __init__(
        self,
        *,
        idle: float = 60.0,  # longer than the longest long poll
        pause: float = 0.25,
        tls: Callable[[], ssl.SSLContext] = trusting,
        https_only: bool = False,
    ) -> None:
        """`idle` is the read timeout and `pause` the time before the first retry, in seconds. `tls` creates the TLS
        context. `https_only` rejects http URLs, also those from a server."""
        self.first_pause, self._tls = pause, tls
        self._timeout = httpx.Timeout(idle, connect=_CONNECT_SECONDS).as_dict()
        self._schemes = ("https",) if https_only else ("http", "https")
        self._begin()

    def _begin(self) -> None:
        self._lock, self._aborted, self._process = threading.Lock(), threading.Event(), os.getpid()
        self._pools: dict[tuple[str, str], httpx.HTTPTransport] = {}
        self._sockets: WeakSet[socket.socket] = WeakSet()

    @contextmanager
    def stream(
        self, method: str, url: str, headers: Mapping[str, str], body: bytes | Iterable[bytes] | None = None
    ) -> Iterator[httpx.Response]:
        """An answer whose body is not read yet. Raises Invalid, Aborted or httpx.TransportError."""
        if self._process != os.getpid():  # a fork, which would read the other process's answers
            self._begin()
        self.pause(0)
        extensions = {"timeout": self._timeout, "trace": self._opened}
        try:
            request = httpx.Request(method, url, headers=headers, content=body, extensions=extensions)
            if request.url.scheme not in self._schemes or not request.url.host or (request.url.port or 0) > 65_535:
                raise ValueError("another scheme, or no host")
        except (httpx.InvalidURL, ValueError) as error:
            raise Invalid(f"{url[:200]!r} is not an {' or '.join(self._schemes)} URL") from error
        with closing(self._pool(request.url).handle_request(request)) as response:
            yield response

    def pause(self, seconds: float) -> None:
        """Sleep. Raises Aborted on `abort`."""
        if self._aborted.wait(seconds):
            raise Aborted("stopped before it finished")

    def abort(self) -> None:
        """Interrupt all requests in other threads: they raise an error."""
        self._aborted.set()
        with self._lock:
            for one in self._sockets:
                with suppress(OSError):
                    socket.socket.shutdown(one, socket.SHUT_RDWR)

    def resume(self) -> None:
        """Allow new requests after `abort`."""
        self._aborted.clear()

    def close(self) -> None:
        with self._lock:
            for pool in self._pools.values():
                pool.close()

    def _opened(self, event: str, details: Mapping[str, Any]) -> None:
        if event.endswith(("connect_tcp.complete", "start_tls.complete")):
            stream = details["return_value"]
            read_large_blocks(stream)
            with self._lock:
                self._sockets.add(stream.get_extra_info("socket"))
            self.pause(0)

    def _pool(self, url: httpx.URL) -> httpx.HTTPTransport:
        with self._lock:
            if (url.scheme, url.host) not in self._pools:
                tls = self._tls() if url.scheme == "https" else False  # loading certificates takes time
                self._pools[url.scheme, url.host] = httpx.HTTPTransport(tls, proxy=_proxy(url))
            return self._pools[url.scheme, url.host]


def body_of(response: httpx.Response, limit: int = _LARGEST_REPLY) -> bytes:
    """The bytes of an answer, without decompression. Raises httpx.TransportError, also if there are too many."""
    body = bytearray()
    for chunk in response.iter_raw():
        body += chunk
        if len(body) > limit:
            raise httpx.ProtocolError(f"the answer is larger than {limit} bytes")
    return bytes(body)


def _proxy(url: httpx.URL) -> httpx.URL | None:
    proxy = urllib.request.getproxies().get(url.scheme)
    is_local = LOCAL.fullmatch(url.host)
    no_exceptions = {value for name, value in os.environ.items() if name.upper() == "NO_PROXY"} == {""}
    if not proxy or (is_local and not no_exceptions) or urllib.request.proxy_bypass(url.netloc.decode()):
        return None
    with suppress(httpx.InvalidURL):
        if (found := httpx.URL(proxy if "://" in proxy else f"http://{proxy}")).scheme in ("http", "https"):
            return None if is_local and not LOCAL.fullmatch(found.host) else found
    if is_local:
        return None
    raise Invalid(f"{url.scheme.upper()}_PROXY is not an http or https URL: correct it, or add {url.host} to NO_PROXY")

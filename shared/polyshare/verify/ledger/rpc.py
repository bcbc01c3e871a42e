"""A JSON-RPC client for the nodes of a chain, over HTTP or a Unix socket, with time limits and failover."""

from __future__ import annotations

import json
import os
import socket
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import Any, ClassVar, TypeVar
from urllib.parse import unquote

import httpx

from polyshare.errors import Misconfigured, PolyshareError, Unavailable

_LOOK_SECONDS = 3.0  # time limit for a node's block number; slower nodes are skipped
_LOOK_EVERY = 10.0  # seconds within which a node must have a new block
_BEHIND = 3  # maximum lag of a node, in blocks
_MOVED = "BlockOutOfRange"  # anvil's error if a block is mined while it reads the latest one: retry
_MOVES = 10  # maximum number of these retries
_T = TypeVar("_T")


class NodeRefused(PolyshareError):
    """The node returned a JSON-RPC error."""

    slug: ClassVar[str] = "ledger-refused"
    status: ClassVar[int] = 502


class Rpc:
    """A client for one node, at an http(s): URL or a Unix socket (`unix:` and a percent-encoded path).

    Raises Unavailable if the node does not respond, NodeRefused if it returns an error.
    """

    def __init__(self, url: str, *, timeout: float = 10.0) -> None:
        self.url, self._timeout = url, timeout
        limits = httpx.Timeout(timeout, connect=min(timeout, _LOOK_SECONDS))
        # Load certificates only for HTTPS: loading takes longer than many calls.
        self._client = httpx.Client(timeout=limits, trust_env=False, verify=url.startswith("https:"))

    def __enter__(self) -> Rpc:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, at: TracebackType | None) -> None:
        self.close()

    def close(self) -> None:
        self._client.close()

    def call(self, method: str, *params: object) -> Any:
        """The result of one call."""
        return self.batch([(method, params)])[0]

    def batch(self, calls: Sequence[tuple[str, Sequence[object]]]) -> list[Any]:
        """The results of several calls in one request, in order. Raises the first error."""
        return self._ask(calls)

    def height(self) -> int:
        """The number of the latest block, with a short time limit."""
        (answer,) = self._ask([("eth_blockNumber", ())], timeout=_LOOK_SECONDS)
        try:
            return int(answer, 16)
        except (TypeError, ValueError) as error:
            raise self._nonsense() from error

    def _ask(self, calls: Sequence[tuple[str, Sequence[object]]], **limits: float) -> list[Any]:
        for _ in range(_MOVES):
            try:
                return self._ask_once(calls, **limits)
            except NodeRefused as error:
                if _MOVED not in error.message:
                    raise
        return self._ask_once(calls, **limits)

    def _ask_once(self, calls: Sequence[tuple[str, Sequence[object]]], **limits: float) -> list[Any]:
        body = [{"jsonrpc": "2.0", "id": i, "method": m, "params": list(p)} for i, (m, p) in enumerate(calls)]
        answers = self.post(body if len(body) > 1 else body[0], **limits)
        try:
            if isinstance(answers, dict):
                answers = [answers]
            by_id = {answer["id"]: answer for answer in answers}
            ordered: list[Mapping[str, Any]] = [by_id[i] for i in range(len(body))]
            refused = [
                (m, answer["error"]["message"])
                for (m, _), answer in zip(calls, ordered, strict=True)
                if answer.get("error")
            ]
        except (KeyError, TypeError) as error:
            raise self._nonsense() from error
        for method, message in refused:
            raise NodeRefused(f"the ledger node at {self.url} refused {method}: {message}")
        return [answer.get("result") for answer in ordered]

    def post(self, body: object, **limits: float) -> Any:
        """The node's response to a JSON-RPC request or batch, including JSON-RPC errors."""
        try:
            if self.url.startswith("unix:"):
                path = Path(unquote(self.url.removeprefix("unix:")))
                return json.loads(_exchange(path, json.dumps(body).encode(), limits.get("timeout", self._timeout)))
            response = self._client.post(self.url, json=body, **limits)  # type: ignore[arg-type]
            response.raise_for_status()
            return response.json()
        except httpx.HTTPStatusError as error:
            status = error.response.status_code
            raise Unavailable(f"the ledger node at {self.url} answered HTTP {status}") from error
        except (httpx.TransportError, OSError, ValueError) as error:
            raise Unavailable(
                f"the ledger node at {self.url} does not answer: {str(error) or type(error).__name__}"
            ) from error

    def _nonsense(self) -> Unavailable:
        return Unavailable(f"the server at {self.url} is not an Ethereum node")


class Nodes(Rpc):
    """A client for several interchangeable nodes, given as comma-separated URLs. Uses the first healthy node.

    Skips nodes that do not respond, return invalid responses or lag behind the others. `admit` is called before a node
    is used, and raises to reject it. `url` is the URL of the node in use.
    """

    def __init__(self, urls: str, *, timeout: float = 10.0, admit: Callable[[Rpc], object] | None = None) -> None:
        self._all = [Rpc(url.strip(), timeout=timeout) for url in urls.split(",") if url.strip()]
        if not self._all:
            raise Misconfigured("no ledger node is configured: set one URL, or several separated by commas")
        self.url = ",".join(node.url for node in self._all)
        self._admit = admit
        self._using: Rpc | None = None
        self._height = 0  # the highest known block
        self._looked = 0.0

    def close(self) -> None:
        for node in self._all:
            node.close()

    def _ask(self, calls: Sequence[tuple[str, Sequence[object]]], **limits: float) -> list[Any]:
        return self._with_failover(lambda node: node._ask(calls, **limits))

    def post(self, body: object, **limits: float) -> Any:
        return self._with_failover(lambda node: node.post(body, **limits))

    def _with_failover(self, request: Callable[[Rpc], _T]) -> _T:
        problems: dict[Rpc, PolyshareError] = {}
        while True:
            node = self._choose(problems)
            try:
                return request(node)
            except Unavailable as error:
                problems[node], self._using = error, None

    def _choose(self, problems: dict[Rpc, PolyshareError]) -> Rpc:
        """The node in use if it is healthy, otherwise the first healthy node that is not in `problems`."""
        if self._using is not None and self._is_advancing(self._using):
            return self._using
        heights = {}
        for node in self._all:
            if node not in problems:
                try:
                    heights[node] = self._look_at(node)
                except PolyshareError as error:
                    problems[node] = error
        self._height = max([self._height, *heights.values()])
        for node, height in heights.items():
            if len(self._all) == 1 or height + _BEHIND >= self._height:
                self._using, self.url, self._looked = node, node.url, time.monotonic()
                return node
            problems[node] = Unavailable(
                f"the ledger node at {node.url} is behind: at block {height} of {self._height}"
            )
        if len(problems) == 1:
            raise next(iter(problems.values()))
        raise Unavailable("no ledger node is usable: " + "; ".join(error.message for error in problems.values()))

    def _look_at(self, node: Rpc) -> int:
        """Check that a node can be used, and return its height."""
        if self._admit is not None:
            try:
                self._admit(node)
            except (TypeError, ValueError) as error:
                raise node._nonsense() from error
        return node.height() if len(self._all) > 1 else 0

    def _is_advancing(self, node: Rpc) -> bool:
        """Whether the node has new blocks since the last check. Checks at most every _LOOK_EVERY seconds."""
        if len(self._all) == 1 or time.monotonic() - self._looked < _LOOK_EVERY:
            return True
        try:
            height = node.height()
        except PolyshareError:
            return False
        before, self._height, self._looked = self._height, max(self._height, height), time.monotonic()
        return height > before


def _exchange(path: Path, request: bytes, timeout: float) -> bytes:
    """Send one line to a Unix socket and read one line."""
    if sys.platform != "linux":
        raise OSError("a node's socket can be reached only on Linux")
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(timeout)
        folder = os.open(path.parent, os.O_PATH)
        try:
            connection.connect(f"/proc/self/fd/{folder}/{path.name}")  # a socket's path is limited to 107 bytes
        finally:
            os.close(folder)
        connection.sendall(request + b"\n")
        with connection.makefile("rb") as answer:
            return answer.readline()


def hexadecimal(data: bytes) -> str:
    """Encode bytes for JSON-RPC."""
    return "0x" + data.hex()


def octets(text: str) -> bytes:
    """Decode bytes from JSON-RPC."""
    return bytes.fromhex(text.removeprefix("0x"))

"""A proxy in front of an honest registry that lies with its genuine answers: it repeats old ones, or edits them."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from typing import Any

import httpx

from harness.servers.http_server import QuietHandler, listening, reply
from polyshare.client import Profile


@dataclass
class Liar:
    """Documents come from the function `fetch_asset`, and proofs from `prove`. Only answers to GET are changed.

    liar.frozen = {"fetch_asset"}           # withholds moves: the alias stays at its version
    liar.frozen = {"fetch_asset", "prove"}  # a frozen ledger, which also withholds revocations
    liar.edits["fetch_asset"] = lambda document: document | {"alias": None}
    """

    profile: Profile  # for clients of the proxy
    frozen: set[str] = field(default_factory=set)  # functions that repeat their last answer for each path
    edits: dict[str, Callable[[Any], Any]] = field(default_factory=dict)  # by function; they get and return JSON
    requests: list[str] = field(default_factory=list)  # the function of each request so far


@contextmanager
def lying_registry(honest: Profile) -> Iterator[Liar]:
    """The liar begins honest."""
    liar, answers = Liar(honest), {}

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            function, path = self.path.split("/")[1], self.path.partition("?")[0]
            liar.requests.append(function)
            is_read = self.command == "GET"
            if not (is_read and function in liar.frozen and path in answers):
                answers[path] = self.forward(function)
            status, data = answers[path]
            if is_read and status == 200 and function in liar.edits:
                data = json.dumps(liar.edits[function](json.loads(data))).encode()
            reply(self, status, data)

        do_POST = do_GET

        def forward(self, function: str) -> tuple[int, bytes]:
            url = honest.url.format(function=function) + self.path.removeprefix(f"/{function}")
            body = self.rfile.read(int(self.headers.get("content-length") or 0))
            headers = {name: value for name, value in self.headers.items() if name.lower() != "host"}
            answer = http.request(self.command, url, content=body, headers=headers)
            return answer.status_code, answer.content

    with httpx.Client(trust_env=False, timeout=60) as http, listening(Handler) as url:
        liar.profile = replace(honest, url=url + "/{function}", path=None)
        yield liar

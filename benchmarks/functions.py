"""The CPU time of a function's start, against that of importing functions_framework, which is the limit.

A start imports the server and makes the application of one function, as its container does. It opens no port.
The start of the interpreter is subtracted on both sides.

The framework's ASGI mode, uvicorn, SQLAlchemy and msgspec take most of a start, and the peer imports none of them.
"""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

from benchmarks.measure import Row, cost, median, python, row
from benchmarks.stack import function_environ
from harness.worlds.http_world import HttpWorld

USER_FACING = (
    "query_status",
    "catalogue",
    "fetch_asset",
    "prove",
    "govern",
    "register_dataset",
    "register_model",
    "translate",
    "complete_job",
)
_ROUNDS = 5
_FRAMEWORK = "import functions_framework"
# One request, without any output.
_FIRST_ANSWER = """
import asyncio
from polyshare.registry.web.serve import application
app = application("query_status")
async def receive():
    return {{"type": "http.request", "body": b"", "more_body": False}}
async def send(message):
    assert message.get("status", 200) == 200, message
scope = {{"type": "http", "http_version": "1.1", "method": "GET", "path": {path!r}, "raw_path": {path!r}.encode(),
    "root_path": "", "scheme": "http", "query_string": b"", "server": ("x", 80), "client": ("x", 1),
    "headers": [(b"authorization", b"Bearer " + {token!r}.encode())]}}
asyncio.run(app(scope, receive, send))
"""
_FUNCTION = "from polyshare.registry.web.serve import application; application({name!r})"


def run() -> list[Row]:
    return [*_starts(), _first_answer()]


def _starts() -> list[Row]:
    programs = {name: _FUNCTION.format(name=name) for name in USER_FACING} | {"": _FRAMEWORK, "none": "pass"}
    taken: dict[str, list[float]] = {name: [] for name in programs}
    for _ in range(_ROUNDS):  # interleaved, so that other load affects all alike
        for name, program in programs.items():
            taken[name].append(cost(python("-c", program)).cpu)
    bare = median(taken["none"])  # the interpreter alone
    framework = median(taken[""]) - bare
    return [
        row(
            f"start of {name} until it serves, CPU ms (peer: import functions_framework)",
            (median(taken[name]) - bare) * 1000,
            framework * 1000,
        )
        for name in USER_FACING
    ]


def _first_answer() -> Row:
    with tempfile.TemporaryDirectory() as folder:
        http = HttpWorld(Path(folder))
        http.clock.time = time.time()
        dataset = http.world.dataset(name="digits")
        http.world.settle()
        environ = function_environ(Path(folder), http.world.ports.settings.trust_root)
        environ["POLYSHARE_DATABASE"] = http.world.ports.settings.database
        programs = "pass", _FRAMEWORK, _FIRST_ANSWER.format(path=f"/{dataset.id}", token=http.token())
        rounds = [[cost(python("-c", program), environ).cpu for program in programs] for _ in range(_ROUNDS)]
    bare, framework, first = map(median, zip(*rounds, strict=True))
    what = "start of query_status until its first answer, CPU ms (peer: import functions_framework)"
    return row(what, (first - bare) * 1000, (framework - bare) * 1000)

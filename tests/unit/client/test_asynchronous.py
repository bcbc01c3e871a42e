"""AsyncClient has the methods of Client, and cancelling one of its calls interrupts the request."""

from __future__ import annotations

import asyncio
import inspect
import socket
import time

import pytest

from polyshare import AsyncClient, Client


def test_it_has_every_method_except_for_reading_files() -> None:
    names = {name for name, _ in inspect.getmembers(Client, inspect.isfunction) if not name.startswith("_")}
    assert {name for name in names if not hasattr(AsyncClient, name)} == {"close", "open"}
    assert [
        name for name in names - {"close", "open"} if not inspect.iscoroutinefunction(getattr(AsyncClient, name))
    ] == ["follow"]
    assert {name for name in names if inspect.isgeneratorfunction(getattr(Client, name))} <= {"follow", "records"}


async def records(client):
    return list(await client.records())


CALLS = [lambda client: client.status("acme/digits"), lambda client: anext(client.follow("acme/digits")), records]


@pytest.mark.parametrize("call", CALLS)
def test_a_call_leaves_the_loop_free_and_can_be_cancelled(call) -> None:
    async def ask(port: int) -> None:
        client = AsyncClient(url=f"http://127.0.0.1:{port}/{{function}}")
        await asyncio.wait_for(call(client), 0.5)

    begun = time.monotonic()
    with socket.create_server(("127.0.0.1", 0)) as silent, pytest.raises(TimeoutError):
        asyncio.run(ask(silent.getsockname()[1]))  # waits for the thread
    assert time.monotonic() < begun + 10

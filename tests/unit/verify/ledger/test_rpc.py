"""Failover between ledger nodes: which node is used, and which nodes are skipped."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from http.server import ThreadingHTTPServer
from typing import Any

import pytest

from harness.servers.http_server import QuietHandler
from polyshare.errors import Misconfigured, Mismatch, Unavailable
from polyshare.verify.ledger.rpc import NodeRefused, Nodes, Rpc


class Node(ThreadingHTTPServer):
    """Answers each call with its name, and eth_blockNumber with its block height."""

    daemon_threads = True

    def __init__(self, name: str) -> None:
        super().__init__(("127.0.0.1", 0), _NodeHandler)
        self.name, self.block, self.chain = name, 100, 1
        self.calls: list[str] = []
        self.instead: bytes | None = None  # raw response body that replaces the answer
        self.status, self.delay = 200, 0.0
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.server_port}"

    def end(self) -> None:
        self.shutdown()
        self.server_close()

    def result(self, call: dict[str, Any]) -> dict[str, Any]:
        self.calls.append(call["method"])
        known = {"eth_blockNumber": hex(self.block), "eth_chainId": hex(self.chain)}
        if call["method"] == "moving" and self.calls.count("moving") < 3:
            message = "BlockOutOfRangeError: block height is 37 but requested was 36"
            return {"id": call["id"], "error": {"code": -32602, "message": message}}
        if call["method"] == "wrong":
            return {"id": call["id"], "error": {"code": -32000, "message": "nonce too low"}}
        return {"id": call["id"], "result": known.get(call["method"], self.name)}


class _NodeHandler(QuietHandler):
    def do_POST(self) -> None:
        node: Node = self.server  # type: ignore[assignment]
        body = json.loads(self.rfile.read(int(self.headers["content-length"])))
        time.sleep(node.delay)
        answer = [node.result(call) for call in body] if isinstance(body, list) else node.result(body)
        body = json.dumps(answer).encode() if node.instead is None else node.instead
        self.send_response(node.status)
        self.send_header("content-length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def nodes() -> Iterator[tuple[Node, Node, Node]]:
    with ExitStack() as stack:
        made = Node("first"), Node("second"), Node("third")
        for node in made:
            stack.callback(node.end)
        yield made


@pytest.fixture
def rpc(nodes: tuple[Node, Node, Node]) -> Iterator[Nodes]:
    with Nodes(" , ".join(node.url for node in nodes)) as opened:
        yield opened  # type: ignore[misc]


ThreeNodes = tuple[Node, Node, Node]


def test_first_node_is_used_while_it_works(nodes: ThreeNodes, rpc: Nodes) -> None:
    assert [rpc.call("who") for _ in range(3)] == ["first"] * 3
    assert rpc.url == nodes[0].url
    assert rpc.batch([("who", ()), ("who", ())]) == ["first"] * 2
    assert nodes[1].calls == ["eth_blockNumber"]


def test_single_node_gets_no_extra_calls(nodes: ThreeNodes) -> None:
    with Nodes(nodes[0].url) as alone:
        assert alone.call("who") == "first"
    assert nodes[0].calls == ["who"]


def test_stopped_node_is_skipped(nodes: ThreeNodes, rpc: Nodes) -> None:
    assert rpc.call("who") == "first"
    nodes[0].end()
    assert rpc.call("who") == "second"
    assert rpc.url == nodes[1].url
    nodes[1].end()
    assert rpc.call("who") == "third"
    nodes[2].end()
    with pytest.raises(Unavailable, match="no ledger node is usable") as caught:
        rpc.call("who")
    assert all(node.url in caught.value.message for node in nodes)


@pytest.mark.parametrize(
    "answer",
    [b"<html>", b"[]", b"null", b"7", b'"x"', b'{"id": 0, "result": "banana"}', b'{"id": 9}', b'{"id":0,"error":"x"}'],
)
def test_node_with_invalid_answers_is_skipped(nodes: ThreeNodes, rpc: Nodes, answer: bytes) -> None:
    nodes[0].instead = answer
    assert rpc.call("who") == "second"


def test_gateway_without_a_node_is_skipped(nodes: ThreeNodes, rpc: Nodes) -> None:
    assert rpc.call("who") == "first"
    nodes[0].status = 502
    assert rpc.call("who") == "second"


def test_hanging_node_is_skipped(nodes: ThreeNodes) -> None:
    nodes[0].delay = 3.5
    with Nodes(f"{nodes[0].url},{nodes[1].url}", timeout=0.5) as rpc:
        assert rpc.call("who") == "second"
    with Nodes(f"{nodes[1].url},{nodes[2].url}", timeout=0.5) as rpc:
        assert rpc.call("who") == "second"
        nodes[1].delay = 3.5
        assert rpc.call("who") == "third"


def test_refused_call_is_not_sent_to_other_nodes(nodes: ThreeNodes, rpc: Nodes) -> None:
    with pytest.raises(NodeRefused, match="nonce too low"):
        rpc.call("wrong")
    assert "wrong" not in nodes[1].calls


def test_block_out_of_range_error_is_retried(nodes: ThreeNodes) -> None:
    with Rpc(nodes[0].url) as rpc:
        assert rpc.call("moving") == "first"
        assert nodes[0].calls == ["moving"] * 3


def test_every_node_is_checked_before_use(nodes: ThreeNodes) -> None:
    nodes[1].chain = 2

    def admit(node: Rpc) -> None:
        if int(node.call("eth_chainId"), 16) != 1:
            raise Mismatch(f"{node.url} is on another chain")

    with Nodes(",".join(node.url for node in nodes), admit=admit) as rpc:
        assert rpc.call("who") == "first"
        nodes[0].end()
        assert rpc.call("who") == "third"
        assert "who" not in nodes[1].calls
        nodes[2].end()
        with pytest.raises(Unavailable, match="is on another chain"):
            rpc.call("who")
    with Nodes(nodes[1].url, admit=admit) as alone, pytest.raises(Mismatch, match="another chain"):
        alone.call("who")


def test_recovered_node_is_checked_again(nodes: ThreeNodes) -> None:
    admitted = []
    with Nodes(nodes[0].url, admit=lambda node: admitted.append(node.url)) as rpc:
        rpc.call("who")
        nodes[0].status = 500
        with pytest.raises(Unavailable):
            rpc.call("who")
        nodes[0].status = 200
        rpc.call("who")
    assert len(admitted) == 2


def test_node_behind_the_others_is_skipped(nodes: ThreeNodes, rpc: Nodes) -> None:
    nodes[0].block = 96
    assert rpc.call("who") == "second"
    nodes[1].end()
    nodes[2].block = 97  # the first node is still compared with block 100
    assert rpc.call("who") == "third"
    nodes[2].end()
    with pytest.raises(Unavailable, match="is behind: at block 96 of 100"):
        rpc.call("who")


def test_stalled_node_is_replaced_by_an_advancing_one(nodes: ThreeNodes, rpc: Nodes) -> None:
    assert rpc.call("who") == "first"
    nodes[1].block = 120
    assert rpc.call("who") == "first"
    rpc._looked -= 60  # simulate the passage of time
    assert rpc.call("who") == "second"


def test_stalled_node_is_still_used_if_no_node_advances(nodes: ThreeNodes, rpc: Nodes) -> None:
    for _ in range(3):
        assert rpc.call("who") == "first"
        rpc._looked -= 60


def test_missing_node_configuration_is_reported() -> None:
    with pytest.raises(Misconfigured, match="no ledger node is configured"):
        Nodes(" , ")

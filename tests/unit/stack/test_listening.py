from __future__ import annotations

import json
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from polyshare.errors import Misconfigured
from polyshare.stack.folder.layout import Layout
from polyshare.stack.supervision.listening import choose_port, inner_ports, is_free, reserve_store_port, unused_port

_CHOOSE = (
    "from polyshare.stack.supervision.listening import choose_port\n"
    "print(choose_port({}, exactly=False), flush=True); input()"
)


def test_concurrently_starting_stacks_choose_different_ports() -> None:
    """The first stack is not listening yet when the second one chooses its port."""
    wanted = choose_port(23_456, exactly=False)
    assert is_free(wanted)
    assert choose_port(wanted, exactly=True) == wanted, "the port stays reserved"
    with subprocess.Popen(
        [sys.executable, "-c", _CHOOSE.format(wanted)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as other:
        assert other.stdout is not None
        assert int(other.stdout.readline()) > wanted
        other.communicate("\n", timeout=20)


@pytest.mark.parametrize("wanted", ["http", "-1", "80", "70000"])
def test_store_port_must_be_a_port(tmp_path: Path, wanted: str) -> None:
    with pytest.raises(Misconfigured, match="POLYSHARE_STORE_PORT"):
        reserve_store_port(Layout(tmp_path), wanted, taken=0)


def test_store_does_not_get_the_port_of_the_functions(tmp_path: Path) -> None:
    layout = Layout(tmp_path)
    port = unused_port(())
    reserve_store_port(layout, str(port), taken=port)
    assert inner_ports(layout, ["weed_s3"])["weed_s3"] > port


_CHOOSE_INNER = """
import json, pathlib, random, sys
from polyshare.stack.folder.layout import Layout
from polyshare.stack.supervision.listening import inner_ports
random.seed(0)
print(json.dumps(inner_ports(Layout(pathlib.Path(sys.argv[1])), "abc")), flush=True)
sys.stdin.read()
"""


def test_stacks_that_draw_the_same_inner_ports_get_different_ones_and_keep_them(tmp_path: Path) -> None:
    """No stack listens yet, and all three processes are still running."""
    with ExitStack() as running:

        def start(name):
            (tmp_path / name).mkdir(exist_ok=True)
            command, pipe = [sys.executable, "-c", _CHOOSE_INNER, tmp_path / name], subprocess.PIPE
            process = running.enter_context(subprocess.Popen(command, stdin=pipe, stdout=pipe))
            return json.loads(process.stdout.readline())

        first, second = start("first"), start("second")
        assert set(first.values()).isdisjoint(second.values())
        assert start("first") == first

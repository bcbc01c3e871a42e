"""The SDK in a real notebook kernel: tables of hostile metadata, progress bars, and await."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import nbformat
import pytest
from nbclient import NotebookClient

from harness.machines.machine import Machine

pytestmark = pytest.mark.slow

HOSTILE = "<script>alert(1)</script> $\\href{javascript:alert(2)}{x}$ \u202e"


def run(stack: Machine, *cells: str) -> list[str]:
    """The HTML that each cell shows."""
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell) for cell in cells])
    NotebookClient(notebook, timeout=120).execute(env=stack.environ, cwd=str(stack.home))
    return ["".join(_html(output) for output in cell.outputs) for cell in notebook.cells]


def _html(output: Any) -> str:
    assert output.output_type != "error", output
    return str(output.get("data", {}).get("text/html", ""))


def test_answers_are_small_tables_and_their_text_is_escaped(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "rows.csv").write_text("a\n1\n")
    stack.polyshare("dataset", "add", str(tmp_path / "rows.csv"), "--name", "shown", "--meta", f"note={HOSTILE}")
    shown = run(
        stack,
        "from polyshare import Client; client = Client()",
        "client.document('local/shown')",
        "client.status('local/shown')",
        "client.list(name='shown', show=['note'])",
        "client.fetch('local/shown', 'shown'); client.verify('shown')",
    )
    assert all("<table" in html and len(html) < 10_000 for html in shown[1:])
    assert "&lt;script&gt;" in shown[1]
    assert "&lt;script&gt;" in shown[3]
    assert not any("<script" in html or "\u202e" in html for html in shown)
    assert "registered" in shown[2]
    assert "proven" in shown[4]


def test_long_transfers_have_bars_and_methods_can_be_awaited(stack: Machine, tmp_path: Path) -> None:
    (tmp_path / "large.bin").write_bytes(os.urandom(40_000_000))
    shown = run(
        stack,
        f"from polyshare import AsyncClient; client = AsyncClient()\n"
        f"dataset = await client.add_dataset({str(tmp_path / 'large.bin')!r}, name='awaited')",
        "import asyncio\n"
        "assert (await asyncio.gather(*(client.fetch(dataset.id, name) for name in 'ab')))[1].bytes == 40_000_000\n"
        "assert {status.state async for status in client.follow(dataset.id)} == {'registered'}",
    )
    assert 'value="40000000" max="40000000"></progress> uploading: 38.15 MiB of 38.15 MiB' in shown[0]
    assert shown[1].count("</progress> fetching: 38.15 MiB of 38.15 MiB") == 2

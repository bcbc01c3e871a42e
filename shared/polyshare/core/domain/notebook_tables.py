"""Small HTML tables, which notebooks show for values with `_repr_html_`. Others wrote the text, so it is escaped."""

from __future__ import annotations

import html
import time
from collections.abc import Mapping, Sequence

from polyshare.errors import printable

_ROWS, _CHARACTERS = 100, 300
_TIMES = ("at", "created")
# Notebooks would otherwise run LaTeX in the text, which can contain links to scripts.
_TABLE = '<table class="tex2jax_ignore mathjax_ignore">{}</table>'


def table(found: Mapping[str, object] | Sequence[Mapping[str, object]]) -> str:
    """Returns an HTML table.

    One mapping gets a row for each field that isn't empty. A sequence gets a row for each mapping.
    """
    if isinstance(found, Mapping):
        rows = [_cell("th", name) + _cell("td", value, name) for name, value in found.items() if not _is_empty(value)]
    else:
        names = dict.fromkeys(name for one in found for name, value in one.items() if not _is_empty(value))
        rows = ["".join(_cell("th", name) for name in names)]
        rows += ["".join(_cell("td", one.get(name), name) for name in names) for one in found[:_ROWS]]
        if len(found) > _ROWS:
            rows.append(_cell("td", f"… and {len(found) - _ROWS} more"))
    return _TABLE.format("".join(f"<tr>{row}</tr>" for row in rows))


def _is_empty(value: object) -> bool:
    return value is None or value is False or value in ("", [], {})


def _cell(tag: str, value: object, name: str = "") -> str:
    if isinstance(value, Mapping) or (isinstance(value, list) and value and isinstance(value[0], Mapping)):
        shown = table(value)
    elif name in _TIMES and isinstance(value, int | float):
        shown = time.strftime("%Y-%m-%d %H:%M", time.localtime(value))
    elif isinstance(value, float):
        shown = f"{value:.6g}"
    else:
        shown = _escaped(value)
    return f'<{tag} style="text-align:left;vertical-align:top;white-space:pre-line">{shown}</{tag}>'


def _escaped(value: object) -> str:
    """A value as HTML: a line for each item of a list, and at most _CHARACTERS characters."""
    if _is_empty(value):
        return ""
    text = "\n".join(map(str, value)) if isinstance(value, list) else str(value)
    lines = [printable(line) for line in text[:_CHARACTERS].split("\n")]
    shown = html.escape("\n".join(lines))
    return f"{shown}…" if len(text) > _CHARACTERS else shown

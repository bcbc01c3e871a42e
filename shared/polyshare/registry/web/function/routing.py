"""Finds the routes of a path.

Starlette's router takes the first route that fits. Here the parameter {ref} has one segment or two, so /a/share can be
the asset `a/share`, or the action `share` on the asset `a`. The patterns' `_Rank` and the method decide. Litestar is
not used, because its import would almost double the CPU time of a function's start.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import IntEnum
from typing import NamedTuple
from urllib.parse import unquote

from polyshare.registry.web.route import Route

_PARAMETER = re.compile(r"(\{[^{}]+\})")  # {name} is one segment, and {name:path} any number of them
_ONE_SEGMENT = "[^/]+"
_TWO_SEGMENTS = "(?![0-9a-f-]{36}/|0x[0-9a-f]{40}/)[a-z0-9._-]+/[^/]+"  # org/name; no UUID or address
_KINDS = {"": _ONE_SEGMENT, "path": ".*"}


class MatchedPath(NamedTuple):
    """The routes of a path by method, and its path parameters."""

    routes: dict[str, Route]
    parameters: dict[str, str]


class _Rank(IntEnum):
    """The order in which patterns are tried."""

    WITHOUT_REF = 0
    REF_OF_TWO_SEGMENTS = 1
    REF_OF_ONE_SEGMENT = 2


class _Pattern(NamedTuple):
    rank: _Rank
    regex: re.Pattern[str]
    routes: dict[str, Route]


class Router:
    """Matches paths by their `_Rank`. Within a rank, the path with the fewest parameters comes first."""

    def __init__(self, routes: Sequence[Route]) -> None:
        by_path: dict[str, dict[str, Route]] = {}
        for route in routes:
            by_path.setdefault(route.path, {})[route.method] = route
        patterns = []
        for path in sorted(by_path, key=lambda path: path.count("{")):
            regex = _compile(path, ref=_ONE_SEGMENT)
            if "{ref}" in path:
                longer = _compile(path, ref=_TWO_SEGMENTS)
                patterns.append(_Pattern(_Rank.REF_OF_TWO_SEGMENTS, longer, by_path[path]))
                patterns.append(_Pattern(_Rank.REF_OF_ONE_SEGMENT, regex, by_path[path]))
            else:
                patterns.append(_Pattern(_Rank.WITHOUT_REF, regex, by_path[path]))
        self._patterns = sorted(patterns, key=lambda pattern: pattern.rank)

    def find(self, path: str, method: str) -> MatchedPath | None:
        matches = [(pattern, match) for pattern in self._patterns if (match := pattern.regex.match(path))]
        if not matches:
            return None
        pattern, match = matches[0]
        if pattern.rank == _Rank.REF_OF_TWO_SEGMENTS:
            # In /a/share, the second segment may be an action instead of a name. The method decides.
            pattern, match = next((one for one in matches if method in one[0].routes), matches[0])
        return MatchedPath(pattern.routes, {name: unquote(value) for name, value in match.groupdict().items()})


def _compile(path: str, *, ref: str) -> re.Pattern[str]:
    """The expression for a route's path, with a named group for each parameter. `ref` is the expression for {ref}."""
    regex = ""
    for part in _PARAMETER.split(path):
        if not _PARAMETER.fullmatch(part):
            regex += re.escape(part)
            continue
        name, _, kind = part.strip("{}").partition(":")
        regex += f"(?P<{name}>{ref if part == '{ref}' else _KINDS[kind]})"
    return re.compile(f"^{regex}$")

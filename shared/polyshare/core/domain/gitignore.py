"""Matches paths against .gitignore files: the files in a training's source, and the file that the Hub's clients send.

Each name in a rule becomes a regular expression, because fnmatch lacks escapes, [^a] and [[:digit:]].
pathspec 1.1.1 disagrees with Git on such rules too. Its expressions also backtrack, so one rule could block a function.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import cache

_BRACKETS = r"\[(?P<negated>[!^])?+(?P<members>\]?+(?:\[:[a-z]*+:\]|\\.|[^\]])*+)\]"
_TOKEN = re.compile(rf"(?P<wildcard>[*?])|{_BRACKETS}|\\(?P<escaped>.)|(?P<plain>[^\[\\])", re.DOTALL)
_MEMBER = re.compile(r"\[:(?P<named>[a-z]*+):\]|\\?(?P<low>.)(?:-\\?(?P<high>.))?", re.DOTALL)
_POSIX_CLASSES = {
    "alnum": "0-9A-Za-z",
    "alpha": "A-Za-z",
    "blank": r" \t",
    "cntrl": r"\x00-\x1f\x7f",
    "digit": "0-9",
    "graph": "!-~",
    "lower": "a-z",
    "print": " -~",
    "punct": r"!-/:-@\[-`{-~",
    "space": r" \t\n\r",
    "upper": "A-Z",
    "xdigit": "0-9A-Fa-f",
}
_STAR, _SLASH = "*", "/"  # among the expressions of single characters


class GitIgnore:
    """The .gitignore rules of a folder tree.

    `text` is the content of the top folder's file. `nested` returns the content for a subfolder's path, or "" if the
    subfolder has no such file.
    """

    def __init__(self, text: str, nested: Callable[[str], str] | None = None) -> None:
        self._has_nested = nested is not None
        self._rules_of = cache(lambda folder: _rules(nested(folder) if nested and folder else text))

    def ignores(self, path: str) -> bool:
        """Whether a path or one of its folders is ignored. The path of a folder ends with a slash."""
        names = path.removesuffix("/").split("/")
        if any(self._excludes(names[:depth], is_folder=True) for depth in range(1, len(names))):
            return True
        return self._excludes(names, is_folder=path.endswith("/"))

    def _excludes(self, names: list[str], *, is_folder: bool) -> bool:
        """Whether the rules exclude this path itself. The last matching rule of the nearest .gitignore file decides."""
        for depth in reversed(range(len(names) if self._has_nested else 1)):
            if rules := self._rules_of("/".join(names[:depth])):
                below = [_as_bytes(name) for name in names[depth:]]
                if rule := next((one for one in reversed(rules) if one.matches(below, is_folder)), None):
                    return not rule.is_exception
        return False


def _rules(text: str) -> list[_Rule]:
    rules = []
    for line in _as_bytes(text.removeprefix("\ufeff")).split("\n"):
        rule = _without_trailing_spaces(line.removesuffix("\r"))
        if rule and not rule.startswith("#"):
            with suppress(_Malformed):
                rules.append(_Rule(rule))
    return rules


class _Malformed(ValueError):
    """A rule has invalid syntax. In Git, such a rule matches nothing."""


class _Rule:
    def __init__(self, line: str) -> None:
        self.is_exception = line.startswith("!")
        self._needs_folder = line.endswith("/")
        pattern = line.removeprefix("!").removesuffix("/")
        anchored = pattern.removeprefix("/") if "/" in pattern else f"**/{pattern}"
        self._parts = [_expression(name) for name in _names(anchored)]
        self._last = self._parts[-1] or re.compile(".*", re.DOTALL)
        if self._parts[-1] is None:
            self._parts.append(self._last)

    def matches(self, names: list[str], is_folder: bool) -> bool:
        if (self._needs_folder and not is_folder) or not self._last.fullmatch(names[-1]):
            return False
        matched = {0}  # the numbers of names that the parts so far can match
        for part in self._parts:
            if part is None:
                matched = set(range(min(matched), len(names) + 1))
            else:
                matched = {count + 1 for count in matched if count < len(names) and part.fullmatch(names[count])}
            if not matched:
                return False
        return len(names) in matched


def _as_bytes(text: str) -> str:
    """One character for each byte, because Git's wildcards match bytes."""
    return text.encode(errors="surrogatepass").decode("latin-1")


def _without_trailing_spaces(line: str) -> str:
    """Removes the trailing spaces of a line, except an escaped one."""
    bare = line.rstrip(" ")
    backslashes = len(bare) - len(bare.rstrip("\\"))
    return line[: len(bare) + backslashes % 2]


def _names(pattern: str) -> Iterator[list[str]]:
    """For each name in a pattern, its stars and the expressions of its characters. Raises _Malformed."""
    name: list[str] = []
    end = 0
    while end < len(pattern):
        token = _TOKEN.match(pattern, end)
        if token is None:
            raise _Malformed
        end = token.end()
        if (piece := _piece(token)) == _SLASH:
            yield name
            name = []
        else:
            name.append(piece)
    yield name


def _piece(token: re.Match[str]) -> str:
    if token["wildcard"]:
        return _STAR if token["wildcard"] == "*" else "."
    if token["members"]:
        members = "".join(map(_member, _MEMBER.finditer(token["members"])))
        return f"[^{members}]" if token["negated"] else f"[{members}]"
    return re.escape(token["escaped"] or token["plain"])


def _member(member: re.Match[str]) -> str:
    if member["named"] is not None:
        if member["named"] not in _POSIX_CLASSES:
            raise _Malformed
        return _POSIX_CLASSES[member["named"]]
    low = member["low"]
    high = max(low, member["high"] or low)
    return f"{re.escape(low)}-{re.escape(high)}"


def _expression(name: list[str]) -> re.Pattern[str] | None:
    """Compiles one name of a pattern. Returns None for **, which matches any number of names."""
    if len(name) > 1 and set(name) == {_STAR}:
        return None
    runs: list[list[str]] = [[]]  # between the stars
    for piece in name:
        if piece == _STAR:
            runs.append([])
        else:
            runs[-1].append(piece)
    first, *others = map("".join, runs)
    middle = "".join(f"(?>.*?{run})" for run in others[:-1])  # atomic groups never backtrack
    last = f".*{others[-1]}" if others else ""
    return re.compile(first + middle + last, re.DOTALL)

"""The rules of a .gitignore file. The Hub's clients send it along, and expect the server to apply it."""

from __future__ import annotations

import re
from fnmatch import fnmatchcase


class GitIgnore:
    def __init__(self, text: str) -> None:
        lines = (line.rstrip() for line in reversed(text.splitlines()))  # the last matching rule counts
        self._rules = [_Rule(line) for line in lines if line.strip("!/") and not line.startswith("#")]

    def ignores(self, path: str) -> bool:
        """Whether a file or one of its folders is ignored."""
        names = path.split("/")
        for depth in range(1, len(names) + 1):
            rule = next((one for one in self._rules if one.matches(names[:depth], depth < len(names))), None)
            if rule and not rule.is_exception:
                return True
        return False


class _Rule:
    def __init__(self, line: str) -> None:
        self.is_exception, self._needs_folder = line.startswith("!"), line.endswith("/")
        pattern = re.sub(r"\\(!)|\\(.)", lambda found: found[1] or f"[{found[2]}]", line.removeprefix("!").rstrip("/"))
        self._parts = pattern.lstrip("/").split("/") if "/" in pattern else ["**", pattern]
        if self._parts[-1] == "**":
            self._parts.append("*")

    def matches(self, names: list[str], is_folder: bool) -> bool:
        if (self._needs_folder and not is_folder) or not fnmatchcase(names[-1], self._parts[-1]):
            return False
        matched = {0}  # the numbers of names that the parts so far can match
        for part in self._parts:
            if part == "**":
                matched = set(range(min(matched), len(names) + 1))
            else:
                matched = {count + 1 for count in matched if count < len(names) and fnmatchcase(names[count], part)}
            if not matched:
                return False
        return len(names) in matched

"""Replaces mounts in the sandbox without namespaces.

It builds a folder of symbolic links, and rewrites paths such as /opt/ml in a command's arguments and variables.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

from polyshare.runner.sandbox.run import HOME, Mount

SANDBOX_PATH = re.compile(rf"(?<![\w/.-])(?:/opt/ml|/opt/polyshare|{HOME})(?![\w.-])")
_INPUT = Path("/opt/ml/input")


class Links:
    """Fills the empty folder `root`, so that ROOT/opt/ml/model leads to the folder that would be mounted there."""

    def __init__(self, root: Path, mounts: Sequence[Mount]) -> None:
        self.root = root
        moved = {Path(one.inside): one.host.resolve() for one in mounts if str(one.host) != one.inside}
        self._unmoved = [one.host for one in mounts if str(one.host) == one.inside]
        self.targets = _with_whole_input(moved)
        for inside, target in sorted(self.targets.items()):
            link = root / inside.relative_to("/")
            link.parent.mkdir(parents=True, exist_ok=True)
            link.symlink_to(target)

    def real(self, text: str) -> str:
        """Replace the sandbox's paths in a text by paths that exist on the host.

        A text that is only a path leads directly to the host's folder, if that has the same name. Others use the links.
        """
        if any(map(Path(text).is_relative_to, self._unmoved)):  # such as a Python below /tmp
            return text
        for inside, target in self.targets.items():
            is_plain = re.fullmatch(rf"{re.escape(str(inside))}(/[\w./-]*)?", text)
            if is_plain and inside.name == target.name:
                return text.replace(str(inside), str(target), 1)
        return SANDBOX_PATH.sub(lambda found: f"{self.root}{found[0]}", text)


def _with_whole_input(targets: dict[Path, Path]) -> dict[Path, Path]:
    """Replace the links below /opt/ml/input by a single link, if the host's folders have the same layout.

    Programs that walk through their inputs don't follow links.
    """
    inputs = {inside: target for inside, target in targets.items() if inside.is_relative_to(_INPUT)}
    folders = {str(target).removesuffix(f"/{inside.relative_to(_INPUT)}") for inside, target in inputs.items()}
    if len(inputs) < 2 or len(folders) > 1:
        return targets
    others = {inside: target for inside, target in targets.items() if inside not in inputs}
    return {**others, _INPUT: Path(folders.pop())}

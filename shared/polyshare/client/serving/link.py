"""The symbolic link of `fetch --watch`, through which other programs always read a complete, verified version."""

from __future__ import annotations

import os
from dataclasses import dataclass
from pathlib import Path

from polyshare.client.fetching.copies import Copy
from polyshare.client.serving.hook import Hook
from polyshare.errors import Conflict


@dataclass(frozen=True, slots=True)
class Link:
    """The link at `path`. `hook` runs after each change. Raises Conflict if something else is at `path`."""

    path: Path
    hook: Hook | None = None

    def __post_init__(self) -> None:
        is_ours = self.path.is_symlink() and self.path.readlink().parent == Path(self.copies.name)
        if os.path.lexists(self.path) and not is_ours:
            raise Conflict(f"{self.path} exists, but --watch puts a link there: remove it, or choose another -o")

    @property
    def copies(self) -> Path:
        """The folder with the link's targets."""
        return self.path.with_name(f".{self.path.name}.versions")

    def point_to(self, copy: Copy | None) -> None:
        """Switch the link in one step, or remove it, and tell the hook."""
        if copy is None and not any(self.copies.glob("*/")):  # there has never been a version
            return
        if copy is None:
            self.path.unlink(missing_ok=True)
        else:
            draft = self.copies / f"link-{os.getpid()}"
            draft.unlink(missing_ok=True)
            draft.symlink_to(Path(self.copies.name, copy.folder.name), target_is_directory=True)
            draft.replace(self.path)
        if self.hook is not None:
            variables = {
                "POLYSHARE_LINK": str(self.path.absolute()),
                "POLYSHARE_VERSION": copy.version if copy else "",
                "POLYSHARE_CONTRACT": copy.contract if copy else "",
            }
            self.hook.run(variables, is_urgent=copy is None)

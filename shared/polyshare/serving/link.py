"""A symbolic link that always leads to a complete, verified copy, for programs that read files."""

from __future__ import annotations

import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

from polyshare.client.copies import Copy
from polyshare.errors import Conflict, Unavailable

_COMMAND_SECONDS = 120  # no recall is noticed while the command runs


@dataclass(frozen=True, slots=True)
class Link:
    """`command` runs in a shell after each change. Raises Conflict if something else is at `path`."""

    path: Path
    command: str | None = None

    def __post_init__(self) -> None:
        is_ours = self.path.is_symlink() and self.path.readlink().parent == Path(self.copies.name)
        if os.path.lexists(self.path) and not is_ours:
            raise Conflict(f"{self.path} exists, but --watch puts a link there: remove it, or choose another -o")

    @property
    def copies(self) -> Path:
        """The folder with the link's targets."""
        return self.path.with_name(f".{self.path.name}.versions")

    def point_to(self, copy: Copy | None) -> None:
        """Switch the link in one step, or remove it, and run the command. Raises Unavailable if that fails."""
        if copy is None and not any(self.copies.glob("*/")):  # there has never been a version
            return
        if copy is None:
            self.path.unlink(missing_ok=True)
        else:
            draft = self.copies / f"link-{os.getpid()}"
            draft.unlink(missing_ok=True)
            draft.symlink_to(Path(self.copies.name, copy.folder.name), target_is_directory=True)
            draft.replace(self.path)
        if self.command:
            self._run(self.command, copy)

    def _run(self, command: str, copy: Copy | None) -> None:
        about = {
            "POLYSHARE_LINK": str(self.path.absolute()),
            "POLYSHARE_VERSION": copy.version if copy else "",
            "POLYSHARE_CONTRACT": copy.contract if copy else "",
        }
        try:
            subprocess.run(command, shell=True, env=os.environ | about, timeout=_COMMAND_SECONDS, check=True)  # noqa: S602
        except subprocess.SubprocessError as error:
            raise Unavailable(str(error)) from error

"""The paths of the embedded stack: one data folder, readable only by its owner."""

from __future__ import annotations

import json
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from polyshare.core.disk import data_folder
from polyshare.core.disk.private_files import write_private


@dataclass(frozen=True, slots=True)
class Layout:
    """The paths inside a data folder."""

    data: Path

    @classmethod
    def find(cls, data: str | Path | None = None) -> Layout:
        """`data`, or $POLYSHARE_DATA, or ~/.local/share/polyshare."""
        return cls(data_folder.find(data))

    @property
    def is_personal(self) -> bool:
        """Whether the registry serves only this machine. A new one does."""
        settings = read_json(self.settings)
        return settings is None or bool(settings.get("personal_user"))

    @property
    def format(self) -> Path:
        """The marker that states the format of the folder."""
        return self.data / "format.json"

    @property
    def lock(self) -> Path:
        """Locked by the running supervisor; contains its process id."""
        return self.data / "lock"

    @property
    def retired(self) -> Path:
        """Exists after the last backup before a move, and keeps the registry from starting."""
        return self.data / "retired"

    @property
    def log(self) -> Path:
        return self.data / "log"

    @property
    def secrets(self) -> Path:
        return self.data / "secrets"

    @property
    def store(self) -> Path:
        """SeaweedFS: data in `volumes`, configuration and working folder in `conf`."""
        return self.data / "store"

    @property
    def volumes(self) -> Path:
        return self.store / "volumes"

    @property
    def runner(self) -> Path:
        return self.data / "runner"

    @property
    def environments(self) -> Path:
        return data_folder.environments(self.data)

    @property
    def database(self) -> Path:
        return self.data / "catalogue.sqlite"

    @property
    def settings(self) -> Path:
        """Settings of the functions and the runner (POLYSHARE_SETTINGS)."""
        return self.data / "settings.json"

    @property
    def stack(self) -> Path:
        """The state of the running stack: URLs, process ids, trust root."""
        return self.data / "stack.json"

    @property
    def ports(self) -> Path:
        return self.data / "ports.json"

    @property
    def trust_root(self) -> Path:
        return self.data / "trust_root.json"

    @property
    def jwks(self) -> Path:
        return self.data / "jwks.json"

    @property
    def profile(self) -> Path:
        """The CLI's profile for this stack."""
        return self.data / "profile.json"

    def make(self) -> None:
        for folder in (self.data, self.log, self.secrets, self.volumes, self.store / "conf", self.runner):
            folder.mkdir(parents=True, exist_ok=True, mode=0o700)
        self.data.chmod(0o700)


def write_json(path: Path, value: Any) -> None:
    write_private(path, json.dumps(value, indent=2) + "\n")


def read_json(path: Path) -> Any:
    """The content of a JSON file; None if it is missing or invalid."""
    try:
        return json.loads(path.read_bytes())
    except (OSError, ValueError):
        return None

"""The files of a registration, on this machine. `integrations.origins` downloads those at a URL."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from polyshare.core.api import Listed

Versions = Callable[[str], list[Listed]]  # finds the registered versions of a name


@dataclass(frozen=True, slots=True)
class SourcedFiles:
    """A file or a folder, with what is known about the place that it came from."""

    path: Path
    metadata: Mapping[str, Any] = field(default_factory=dict)
    choose_name: Callable[[Versions], str | None] | None = None  # if that place has names, and the user gave none

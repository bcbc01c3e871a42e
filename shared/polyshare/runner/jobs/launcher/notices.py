"""The launcher's messages to the user."""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from .arguments import WARNING


def say(text: str) -> None:
    """Write a line to the training's log."""
    with suppress(OSError):
        os.write(1, f"polyshare: {text}\n".encode(errors="replace"))


def warn(text: str) -> None:
    """Add a warning to the model's metadata. All readers of the model see it, so it may name only the model's files."""
    with suppress(OSError), Path(os.environ["SM_OUTPUT_DIR"], WARNING).open("a", errors="replace") as file:
        print(text.replace("\n", " "), file=file)

"""The pages of the manual, their commands, and the references to them in the code."""

import os
import re
from pathlib import Path

from harness.paths import ROOT

DOCS = ROOT / "docs"
PAGES = {str(page.relative_to(DOCS)): page.read_text("utf-8") for page in DOCS.rglob("*.md")}
_INSTALLED = {"node_modules", "__pycache__", ".terraform"}


def blocks(page: str) -> list[tuple[str, str]]:
    """The blocks to run, with their languages. Fixtures replace those marked `shell`, which install and start."""
    return re.findall(r"^```(sh|python)\n(.*?)^```", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)


def pages_named_in(checkout):
    """The pages that the code and the messages of a checkout name."""
    files = (path for path in source_files(checkout, "shared", "functions", "infra") if path.suffix != ".md")
    return {name.decode() for path in files for name in re.findall(rb"docs/([a-z/-]+\.md)", path.read_bytes())}


def source_files(checkout, *folders):
    """The files in some folders, without those that tools install. A downloaded archive has no git to ask."""
    for folder in folders:
        for parent, subfolders, names in os.walk(checkout / folder):
            subfolders[:] = set(subfolders) - _INSTALLED
            yield from (Path(parent, name) for name in names)

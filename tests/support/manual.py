"""The commands and programs in the manual."""

import re

from tests.support.paths import ROOT


def blocks(page: str) -> list[tuple[str, str]]:
    """The blocks to run, with their languages. Fixtures replace those marked `shell`, which install and start."""
    return re.findall(r"^```(sh|python)\n(.*?)^```", (ROOT / page).read_text(), re.MULTILINE | re.DOTALL)

"""`python -m tools.keep_release` adds this version's environments to those that every later release can install."""

from __future__ import annotations

import json
import lzma
import tomllib
from collections.abc import Mapping
from pathlib import Path

from polyshare.runner.sandbox import definitions, sources


def main() -> None:
    version = tomllib.loads(Path("pyproject.toml").read_text())["project"]["version"]
    released = json.loads(sources.RELEASED.read_bytes())
    if version in released:
        raise SystemExit(f"{version} is released already: set the new version in pyproject.toml")
    released[version] = [definitions.pin_environment(f"uv:{name}") for name in definitions.environment_names()]
    write_archive(
        {one: sources.shipped_definition(one) or {} for references in released.values() for one in references}
    )
    sources.RELEASED.write_text(json.dumps(released, indent=2) + "\n")


def write_archive(environments: Mapping[str, sources.Files]) -> None:
    """The versions of a file stand together, so that they compress well."""
    ordered = sorted({entry for files in environments.values() for entry in files.items()})
    numbers = {entry: number for number, entry in enumerate(ordered)}
    archive = {
        "texts": [text for _, text in ordered],
        "environments": {
            reference: {path: numbers[path, text] for path, text in files.items()}
            for reference, files in environments.items()
        },
    }
    sources.ARCHIVE.write_bytes(lzma.compress(json.dumps(archive, sort_keys=True).encode()))


if __name__ == "__main__":
    main()

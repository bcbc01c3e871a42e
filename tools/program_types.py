"""Type-checks the programs of shared/environments as deployed: all programs of an environment in one folder.

Environments without files of the same name are checked together, which saves time.
"""

from __future__ import annotations

import sys
from pathlib import Path

from mypy import api

from polyshare.sandbox.definitions import environment_folder, names, programs

CONFIG = Path(__file__).with_suffix(".ini")


def main() -> int:
    groups: list[dict[str, Path]] = []
    for name in names():
        found = {file: path for file, path in programs(environment_folder(name)).items() if "/" not in file}
        group = next((g for g in groups if all(g.get(file, path) == path for file, path in found.items())), None)
        if group is None:
            groups.append(found)
        else:
            group.update(found)
    errors: dict[str, None] = {}  # a program may be in several groups
    for group in groups:
        output, problems, _ = api.run([f"--config-file={CONFIG}", *(str(path) for path in group.values())])
        errors.update(dict.fromkeys([*output.splitlines()[:-1], *problems.splitlines()]))
    print("\n".join(errors) or f"Success: no type errors in the programs of {len(names())} environments")
    return bool(errors)


if __name__ == "__main__":
    sys.exit(main())

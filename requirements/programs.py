"""`python requirements/programs.py FOLDER NAME…`: install exactly these programs from conda-forge into a folder.

programs-<platform>.lock fixes versions and hashes; `--lock` in place of the folder writes it anew. Packages that it
lacks get their newest versions, with a notice. Set RUNS_AT if the folder will be moved, such as into an image.
CONDA_SUBDIR selects another platform, such as win-64. LOCK_NAME replaces "programs" in the name of the lock file, for
another version of a program.
"""

from __future__ import annotations

import asyncio
import os
import sys
from pathlib import Path

from rattler import Subdir, VirtualPackage, install, solve


async def main(folder: str, *names: str) -> None:
    platform = Subdir(os.environ.get("CONDA_SUBDIR") or str(Subdir.current()))
    lock_name = os.environ.get("LOCK_NAME", "programs")
    lock = Path(__file__).with_name(f"{lock_name}-{platform}.lock")
    locked = lock.read_text("utf-8").splitlines() if folder != "--lock" and lock.exists() else []
    machine = VirtualPackage.detect()
    records = await solve(
        ["conda-forge"], names, platforms=[platform, "noarch"], constraints=locked, virtual_packages=machine
    )
    if folder == "--lock":
        lines = (f"{record.name.normalized} =={record.version}[sha256={record.sha256.hex()}]\n" for record in records)
        lock.write_text("".join(sorted(lines)), "utf-8")
    else:
        locked_names = {line.split()[0] for line in locked}
        if unlocked := sorted({record.name.normalized for record in records} - locked_names):
            print(f"not in {lock.name}, so checked only against conda-forge's own hashes:", *unlocked, flush=True)
        runs_at = os.environ.get("RUNS_AT")  # programs know their folder
        await install(records, Path(folder).resolve(), platform=platform, alternative_target_prefix=runs_at)


asyncio.run(main(*sys.argv[1:]))
os._exit(0)  # rattler's threads can crash an interpreter that ends (PyO3/pyo3-async-runtimes#40)

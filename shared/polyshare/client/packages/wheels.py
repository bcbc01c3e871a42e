"""Packs installed packages as wheels again: uv can install a wheel from any index, but can't save it."""

from __future__ import annotations

import csv
import re
import zipfile
from importlib.metadata import PathDistribution
from pathlib import Path

from polyshare.core.domain.wheel import Wheel

_INTERPRETER = re.compile(rb"\A#!(/bin/sh\n'''exec' .*\n' '''|.*python.*)")  # a path of this machine


def pack(info: Path, folder: Path) -> Wheel:
    """Write the package of a .dist-info folder to `folder`. The same package gives the same bytes."""
    rows = Wheel.own_rows(info)
    record = [row for row in rows if not row.startswith("bin/")]
    commands = {f"bin/{entry.name}" for entry in PathDistribution(info).entry_points}  # the job creates these scripts
    tag = re.findall(r"^Tag: *([\w.-]+)", (info / "WHEEL").read_text("utf-8"), re.MULTILINE) or ["py3-none-any"]
    with zipfile.ZipFile(folder / f"{info.stem}-{tag[-1]}.whl", "w") as archive:

        def add(path: str, data: bytes) -> None:
            entry = zipfile.ZipInfo(path)
            entry.create_system = 3  # Unix, on any client
            archive.writestr(entry, data, zipfile.ZIP_DEFLATED)

        for path, *_ in csv.reader(rows):
            file = (info.parent / path).resolve()
            is_installed = file.is_relative_to(info.parent.resolve()) and file.is_file()  # RECORD can name any path
            if is_installed and path.removesuffix(".exe") not in commands:
                data = file.read_bytes()
                add(path, _INTERPRETER.sub(b"#!python", data) if path.startswith("bin/") else data)
        add(f"{info.name}/RECORD", "\n".join([*record, f"{info.name}/RECORD,,\n"]).encode())
    return Wheel.of(info, record)

"""Reads requirements files in pip's format, and defines the lock of resolved requirements. uv interprets the lines."""

from __future__ import annotations

import re
import tomllib
from dataclasses import dataclass, field
from pathlib import Path

import msgspec

from polyshare.core.domain.documents import prose
from polyshare.core.domain.wheel import Wheel
from polyshare.errors import Invalid

FILE = "requirements.txt"
_MAX_BYTES, _MAX_FILES = 4 * 1024**2, 32
_NAMES_PATH = re.compile(r"(-r|--requirement|-c|--constraint|-f|--find-links)[\s=]*(?!.*(?:://|\$\{))(.+)")
_OWN_PROJECT = re.compile(r"(?:(?:-e|--editable)[\s=]*)?(?:file:)?\./?(?:\[(.*)\])?")
_LOGIN = re.compile(r"(?<=://)(?!git@|([^/\s:]*:)?\$\{\w+\}@)[^/\s]+@")


class Lock(msgspec.Struct, frozen=True):
    """Resolved requirements. It has no URLs, because they can contain passwords."""

    python: str  # such as 3.11
    architecture: str
    provided: dict[str, str]  # versions of the required packages that the environment has
    wheels: tuple[Wheel, ...]  # the others


@dataclass(frozen=True, slots=True)
class Requirements:
    """The lines of a file and of the files that it includes."""

    lines: list[str] = field(default_factory=list)
    files: list[Path] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)  # for the user


def read(file: Path, *, inside: Path | None = None) -> Requirements:
    """Reads a requirements file, and the files that it includes.

    Raises Invalid if a file can't be read, or is outside the folder `inside`.
    """
    found = Requirements(files=[file.resolve()])
    for path in found.files:  # the loop appends the included files to this list
        if len(found.files) > _MAX_FILES:
            raise Invalid(f"{file} includes more than {_MAX_FILES} files")
        try:
            for line in lines_of(_bytes(path, inside)):
                if own := _OWN_PROJECT.fullmatch(line):
                    project = file.with_name("pyproject.toml")
                    data = _bytes(project.resolve(), inside) if project.is_file() else b""
                    found.lines.extend(_dependencies(data, own[1] or ""))
                    found.notes.append(f"{line}: the source is not built; only dependencies in pyproject.toml count")
                elif named := _NAMES_PATH.fullmatch(line):
                    other = (path.parent / named[2].strip("\"'").replace("\\", "/")).resolve()
                    if named[1] not in ("-r", "--requirement"):
                        found.lines.append(f"{named[1]} {other.as_uri()}")
                    elif other not in found.files:
                        found.files.append(other)
                else:
                    found.lines.append(line)
        except (OSError, ValueError, TypeError, AttributeError) as error:
            raise Invalid(f"{path} can't be read: {getattr(error, 'strerror', error)}") from error
    return found


def text_of(data: bytes) -> str:
    """Decodes a file. Bytes that aren't Unicode are usually in comments, so they are not refused."""
    return prose(data).replace("\0", "")


def lines_of(data: bytes) -> list[str]:
    """Returns the lines of a file without comments, and with continued lines joined."""
    text = "\n".join(re.sub(r"(^|\s)#.*", "", line) for line in text_of(data).splitlines())
    return [line.strip() for line in text.replace("\\\n", "").split("\n") if line.strip()]


def without_passwords(text: str) -> str:
    """Remove users, passwords and tokens from the start of URLs. References to variables stay."""
    return _LOGIN.sub("", text)


def _bytes(path: Path, inside: Path | None) -> bytes:
    if inside and not path.is_relative_to(inside.resolve()):
        raise ValueError("it is outside the source")
    if path.stat().st_size > _MAX_BYTES:
        raise ValueError(f"it is over {_MAX_BYTES} bytes")
    return path.read_bytes()


def _dependencies(pyproject: bytes, extras: str) -> list[str]:
    project = tomllib.loads(text_of(pyproject)).get("project", {})
    groups = [project.get("optional-dependencies", {}).get(extra.strip(), []) for extra in extras.split(",")]
    return [str(line) for group in (project.get("dependencies", []), *groups) for line in group]

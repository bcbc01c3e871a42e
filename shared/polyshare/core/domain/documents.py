"""Decodes small documents that people write in editors: detects their character set, and parses YAML within limits."""

from __future__ import annotations

import re
from typing import Any

import webencodings

MAX_YAML_BYTES, _MAX_DEPTH = 128 * 1024, 20  # parsing YAML is slow, and slower the deeper it is nested


def utf8(data: bytes) -> bytes:
    """A document in UTF-8 without a byte order mark. Raises ValueError if it is not Unicode."""
    try:
        text: str = webencodings.decode(data, webencodings.UTF8, "strict")[0]
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        raise ValueError(f"line {line} has an unknown character set: save it as UTF-8") from error
    return text.encode()


def json_problem(error: Exception, data: bytes) -> str:
    """Returns the message of a JSON decoder's error. For a syntax error, adds the line and the usual causes."""
    found = re.fullmatch(r"JSON is malformed: .*\(byte (\d+)\)", str(error))
    if found is None:
        return str(error)
    line = data.count(b"\n", 0, int(found[1])) + 1
    return f"{error} in line {line}; JSON has no comments, code fences, single quotes or NaN"


def prose(data: bytes) -> str:
    """Decodes a document without ever failing. A replacement character stands for each byte that isn't Unicode."""
    text: str = webencodings.decode(data, webencodings.UTF8, "replace")[0]
    return text.replace("\r\n", "\n").replace("\r", "\n")


def yaml_mapping(data: bytes, *, typed: bool) -> dict[Any, Any]:
    """Parse YAML. Unless `typed`, all values are text, also 1.10 and the language `no`. Raises ValueError."""
    import yaml  # slow, and few assets need it

    loader: Any = yaml.SafeLoader if typed else getattr(yaml, "CBaseLoader", yaml.BaseLoader)
    if len(data) > MAX_YAML_BYTES:
        raise ValueError(f"it is over {MAX_YAML_BYTES} bytes")
    try:
        depth = 0
        for event in yaml.parse(data, loader):
            depth += isinstance(event, yaml.CollectionStartEvent) - isinstance(event, yaml.CollectionEndEvent)
            if depth > _MAX_DEPTH:
                raise ValueError(f"it nests more than {_MAX_DEPTH} deep")
            if isinstance(event, yaml.AliasEvent):  # they can expand beyond all memory
                raise ValueError("it has aliases")
        document = yaml.load(data, loader)  # noqa: S506 (both loaders are safe)
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        raise ValueError(" ".join(str(error).replace('in "<byte string>",', "in").split())[:300]) from error
    if not isinstance(document, dict):
        raise ValueError("it is not a mapping")
    return document

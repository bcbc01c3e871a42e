"""Finds the model among hostile files in a child process with limits on CPU time and memory.

`python -m polyshare.runner.translation.isolated_find FOLDER FILE` is that process. Its input is a signature, or null.
"""

from __future__ import annotations

import json
import resource
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.domain import decoding
from polyshare.errors import Invalid, Unavailable
from polyshare.runner.translation import model_search, translators
from polyshare.runner.translation.certificate import Certificate
from polyshare.runner.translation.description import ParsedDescription
from polyshare.runner.translation.observed import ObservedModel

_CPU_SECONDS = 20
_MEMORY = 1024**3  # address space in bytes
_TIMEOUT = 600  # seconds, on a busy machine
_MAX_RECURSION = 400  # lower than the caller's, which encodes the result


class _Found(msgspec.Struct):
    """The result of `model_search.find_model`, or its error message."""

    translator: str = ""
    file: str = ""
    signature: ParsedDescription = ParsedDescription()
    observed: ObservedModel | None = None
    unused: list[str] = []
    choice: str = ""
    alternatives: list[str] = []
    thresholds: list[tuple[str, float | None]] = []
    is_checkpoint: bool = False
    is_key_stated: bool = False
    certified: Certificate | None = None
    refused: str = ""


_SHARED_FIELDS = set(_Found.__struct_fields__) - {"translator", "refused"}  # with NativeModel


def find_model_isolated(
    folder: Path, file: str | None = None, described: Mapping[str, Any] | None = None
) -> model_search.NativeModel:
    """Like `model_search.find_model`, but also raises Invalid if the search exceeds its limits."""
    command = [sys.executable, "-P", "-m", "polyshare.runner.translation.isolated_find", str(folder), file or ""]
    given = msgspec.json.encode(described)
    try:
        done = subprocess.run(command, input=given, capture_output=True, timeout=_TIMEOUT, check=False)
    except subprocess.TimeoutExpired as error:
        raise Unavailable(f"looking for the model in {folder} took over {_TIMEOUT} s: is the disk slow?") from error
    if done.returncode:
        last = done.stderr.decode(errors="replace").strip().rpartition("\n")[2][:500]
        reason = last if done.returncode > 0 else f"it takes more than {_CPU_SECONDS} s"
        raise Invalid(f"the files can't be searched for a model: {reason}")
    found = decoding.decode(done.stdout, _Found)
    if found.refused:
        raise Invalid(found.refused)
    translator = next(one for one in translators.TRANSLATORS if one.name == found.translator)
    return model_search.NativeModel(translator, **{name: getattr(found, name) for name in _SHARED_FIELDS})


def main() -> None:
    """Print the model found in the folder."""
    for kind, limit in ((resource.RLIMIT_CPU, _CPU_SECONDS), (resource.RLIMIT_AS, _MEMORY), (resource.RLIMIT_CORE, 0)):
        hard = resource.getrlimit(kind)[1]
        limit = limit if hard == resource.RLIM_INFINITY else min(limit, hard)
        resource.setrlimit(kind, (limit, limit))
    sys.setrecursionlimit(_MAX_RECURSION)
    try:
        native = model_search.find_model(Path(sys.argv[1]), sys.argv[2], json.load(sys.stdin.buffer))
        found = _Found(native.translator.name, **{name: getattr(native, name) for name in _SHARED_FIELDS})
    except Invalid as error:
        found = _Found(refused=error.message)
    sys.stdout.buffer.write(msgspec.json.encode(found))


if __name__ == "__main__":
    main()

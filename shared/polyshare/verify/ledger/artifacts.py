"""Loads the compiled contracts, which are generated from contracts/src and committed in this package.

New ledgers get those in `contracts/`. Deployed contracts never change, so when a released set is replaced, it moves
to a subfolder `format-N`.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from importlib import resources
from importlib.resources.abc import Traversable
from typing import Any

from polyshare.core.domain.assets import Kind

REGISTRY = "AssetRegistry"
DEFINITIONS: Mapping[Kind, str] = {
    Kind.DATASET: "Dataset",
    Kind.MODEL: "Model",
    Kind.IMPORTED_MODEL: "ImportedModel",
    Kind.TRANSLATION: "Translation",
}


@dataclass(frozen=True, slots=True)
class Artifact:
    """A compiled contract. `immutables` are the offsets in the runtime code that its constructor fills."""

    abi: list[dict[str, Any]]
    creation: bytes
    runtime: bytes
    immutables: tuple[tuple[int, ...], ...]  # offsets of 32-byte words, for each immutable in order of declaration


@cache
def load_artifact(name: str) -> Artifact:
    """Read the artifact of a contract by its name."""
    return _read(resources.files("polyshare.verify.ledger") / "contracts" / f"{name}.json")


def is_known_contract(code: bytes, name: str, address: bytes, registry: bytes) -> bool:
    """Whether the code at `address` is the contract `name` of this release or an earlier one, byte for byte."""
    return any(code == _deployed(artifact, address, registry) for artifact in (load_artifact(name), *_released(name)))


@cache
def _released(name: str) -> tuple[Artifact, ...]:
    files = (folder / f"{name}.json" for folder in (resources.files("polyshare.verify.ledger") / "contracts").iterdir())
    return tuple(_read(file) for file in files if file.is_file())


def _read(file: Traversable) -> Artifact:
    document = json.loads(file.read_bytes())
    references = document.get("immutableReferences") or {}
    return Artifact(
        abi=document["abi"],
        creation=bytes.fromhex(document["bytecode"].removeprefix("0x")),
        runtime=bytes.fromhex(document["deployedBytecode"].removeprefix("0x")),
        # The compiler numbers declarations in the order of the sources.
        immutables=tuple(tuple(r["start"] for r in references[key]) for key in sorted(references, key=int)),
    )


def _deployed(artifact: Artifact, address: bytes, registry: bytes) -> bytes:
    """The code of a contract deployed at `address`: Asset.sol has two immutables, the registry and its own address."""
    code = bytearray(artifact.runtime)
    for value, places in zip((registry, address), artifact.immutables, strict=False):
        for start in places:
            code[start : start + 32] = bytes(12) + value
    return bytes(code)

"""Folders of transformers, sentence-transformers and timm, by their configuration and the names of their weights."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from polyshare.toolkit.model_files import content
from polyshare.toolkit.model_files.formats import PRETRAINED_PROCESSOR, PRETRAINED_WEIGHTS

_BASE = re.compile(rb'"base_model_name_or_path": *"[^"]*/input/data/([\w-]+)((?:/[\w-][\w.-]*)*)/?"')


def library(path: Path) -> str | None:
    """The library that saved this folder."""
    if not content.is_folder(path):
        return None
    if not any(PRETRAINED_WEIGHTS.fullmatch(one.name) for one in _first_module(path).iterdir()):
        return None
    if b"sentence_transformers" in content.head(path / "modules.json"):
        return "sentence-transformers"
    config = content.head(path / "config.json")
    if b'"architecture"' in config and re.search(rb'"(pretrained_cfg|num_features)"', config):
        return "timm"
    return "transformers" if _is_configured(path) or content.is_file(path / "adapter_config.json") else None


def processor_folder(root: Path, file: str) -> Path | None:
    """The folder with the configuration of a model: its own, or the one above, as for onnx/model.onnx."""
    path = root / file
    if library(path):
        return _first_module(path)
    return next((one for one in path.parents[:2] if one.is_relative_to(root) and _is_configured(one)), None)


def base_with_processor(adapter: Path, bases: Mapping[str, Path]) -> tuple[str, str] | None:
    """For an adapter without a tokenizer or preprocessor: the channel of its base, and the folder in that channel."""
    found = _BASE.search(content.head(adapter / "adapter_config.json"))
    if found is None or any(PRETRAINED_PROCESSOR.fullmatch(one.name) for one in adapter.iterdir()):
        return None
    channel, inner = found[1].decode(), found[2].decode().lstrip("/")
    return (channel, inner) if channel in bases and content.is_folder(bases[channel] / inner) else None


def _is_configured(folder: Path) -> bool:
    return bool(
        re.search(
            rb'"(architectures|transformers_version)"|"model_type".*"vocab_size"',
            content.head(folder / "config.json"),
            re.DOTALL,
        )
    )


def _first_module(folder: Path) -> Path:
    """Early versions of sentence-transformers saved the transformer in a folder such as 0_Transformer."""
    modules = sorted(folder.glob("0_*")) if content.is_file(folder / "modules.json") else []
    return next(filter(content.is_folder, modules), folder)

"""Checks whether the saved tokenizer of a transformers model turns the registered texts into its training tokens."""

from __future__ import annotations

import itertools
import json
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.data.report import counted
from polyshare.toolkit.observer.check.outcome import CheckOutcome
from polyshare.toolkit.observer.check.registered import RawTable, RegisteredData
from polyshare.toolkit.observer.notes import SavedModel

_MAX_CHARACTERS = 2_000_000  # of a column
_MAX_COLUMNS = 3


def check(model: SavedModel, data: RegisteredData) -> CheckOutcome:
    file = _tokenizer_file(model.place.path)
    if file is None or not data.tables:
        return CheckOutcome.of("unknown", "there is no tokenizer.json, or polyshare can't read the training data")
    from tokenizers import Tokenizer  # a dependency of the program

    tokenizer = Tokenizer.from_file(str(file))
    saved_length = (tokenizer.truncation or {}).get("max_length")
    received = set(model.received.tokens)
    longest = max(map(len, received))
    tokenizer.no_padding()
    tokenizer.enable_truncation(longest)
    for texts in itertools.chain.from_iterable(map(_inputs, data.tables)):
        found = [one for one in tokenizer.encode_batch(texts) if tuple(one.ids) in received]
        if len({tuple(one.ids) for one in found}) == len(received):
            outcome = CheckOutcome.of(
                "raw", f"{counted(len(received), 'row')} of tokens equal those of registered texts"
            )
        elif found:
            outcome = CheckOutcome.of("unknown", "only some rows of tokens were found among those of registered texts")
        else:
            continue
        if length := longest if any(one.overflowing for one in found) else saved_length:
            outcome.signature["max_length"] = length
        return outcome
    return CheckOutcome.of("unknown", "the texts that the model received were not found among the registered ones")


def _tokenizer_file(folder: Path) -> Path | None:
    """The tokenizer.json in the model's folder, or else in that of an adapter's base model."""
    adapters = [json.loads(path.read_bytes()) for path in folder.glob("adapter_config.json")]
    folders = [folder, *(Path(adapter["base_model_name_or_path"]) for adapter in adapters)]
    return next((path for one in folders for path in one.glob("tokenizer.json")), None)


def _inputs(table: RawTable) -> list[list[Any]]:
    """The first rows of each column of texts and of each pair."""
    columns = [column.values for column in table.columns if column.values.dtype == object]
    longest = sorted(columns, key=lambda texts: -sum(map(len, texts)))[:_MAX_COLUMNS]
    if not longest:
        return []
    count = np.searchsorted(np.cumsum(list(map(len, longest[0]))), _MAX_CHARACTERS) + 1
    singles = [list(texts[:count]) for texts in longest]
    pairs = [list(zip(*pair, strict=True)) for pair in itertools.permutations(singles, 2)]
    return [*singles, *pairs]

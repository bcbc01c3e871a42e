"""The categories in a model of XGBoost."""

from __future__ import annotations

import json
from collections.abc import Iterator
from itertools import pairwise

from polyshare.runner.jobs.row_search import ubjson

_STARTS_OF_UBJSON = (b"{L", b"{i", b"{U")  # an object, and the type of its first key's length


def categories_in(saved: bytes) -> Iterator[str | int]:
    """`saved` is JSON or UBJSON. The texts of a column are stored as their joined bytes, with offsets."""
    if b"cats" not in saved:  # so a large forest without categories is not decoded
        return
    document = ubjson.decode(saved) if saved.startswith(_STARTS_OF_UBJSON) else json.loads(saved)
    model = document.get("Model", document)  # a pickle has the configuration beside the model
    booster = model["learner"]["gradient_booster"]
    categories = booster.get("gbtree", booster)["model"].get("cats", {})
    for column in categories.get("enc", ()):
        if not column.get("offsets"):
            yield from column["values"]
            continue
        joined = bytes(value % 256 for value in column["values"])
        yield from (joined[start:end].decode(errors="replace") for start, end in pairwise(column["offsets"]))

"""Parameters in the grammar of Hydra's overrides: https://hydra.cc/docs/advanced/override_grammar/basic/."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence

_PLAIN = re.compile(r"(?!(true|false|null|inf|nan)$)[a-z_/][\w./-]*|\[.*\]|\{.*\}", re.IGNORECASE | re.ASCII)


def arguments(parameters: Mapping[str, object], literal: Sequence[str]) -> list[str]:
    """The literal arguments with an override for each parameter. Hydra accepts no option between two overrides."""
    overrides = [f"{name}={_value(value)}" for name, value in sorted(parameters.items())]
    ends = [at + 1 for at, word in enumerate(literal) if "=" in word and not word.startswith("-")]
    end = max(ends, default=len(literal))
    return [*literal[:end], *overrides, *literal[end:]]


def _value(value: object) -> str:
    if not isinstance(value, str):
        return json.dumps(value)
    if _PLAIN.fullmatch(value):
        return value
    escaped = re.sub(r"(\\+)(?='|\Z)", r"\1\1", value).replace("'", r"\'")  # other backslashes are literal
    return f"'{escaped}'"

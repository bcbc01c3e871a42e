"""The conditions of a search, such as `accuracy>0.9` or `licence=MIT`."""

from __future__ import annotations

import math
import re
from dataclasses import dataclass

from polyshare.errors import Invalid

MAX_CONDITIONS = 10
_PART = re.compile(r"""(?:(?<==)\s*(?:"[^"]*"|'[^']*'|\([^()]*\)|\[[^\[\]]*\]|\{[^{}]*\})|[^,])+""")
_CONDITION = re.compile(r"([^<>=!]{1,138})(?<![~^*:])(<=|>=|!=|==|=|<|>)\s*+([^<>=!].{0,201})")
_SEVERAL = re.compile(r"(^\S+\s|\s(and|or|&|\|)\s|&&|\|\|)\s*[\w.-]+\s*(!=|[<>=])", re.IGNORECASE)


@dataclass(frozen=True, slots=True)
class Condition:
    """A comparison of a field. A value in quotes is only text."""

    name: str
    operator: str
    value: str
    quoted: bool

    @property
    def number(self) -> float | None:
        """The value as a finite number."""
        try:
            number = float(self.value)
        except ValueError:
            return None
        return number if math.isfinite(number) and not self.quoted else None


def read_conditions(text: str) -> list[Condition]:
    """Read conditions that are separated by commas. A value in quotes or brackets can have commas. Raises Invalid."""
    parts = _PART.findall(text)
    if len(parts) > MAX_CONDITIONS:
        raise Invalid(f"where has {len(parts)} parts: at most {MAX_CONDITIONS} are supported")
    return [_condition(part.strip()) for part in parts]


def _condition(text: str) -> Condition:
    found = _CONDITION.fullmatch(text)
    if found is None or found[1][0] == found[3][-1] in "\"'":
        raise Invalid(
            f"{text[:100]!r} is not a condition: write NAME>0.9 or NAME=TEXT, with one of < <= > >= = !=. "
            'Put a text with commas or operators in quotes: NAME="a, b"'
        )
    name, operator, value = found[1].strip(), found[2].replace("==", "="), found[3]
    quoted = re.fullmatch(r""""[^"]*"|'[^']*'""", value) is not None
    if not quoted and _SEVERAL.search(value):
        raise Invalid(f"{text[:100]!r} has several conditions: separate them with commas, or put the text in quotes")
    condition = Condition(name, operator, value[1:-1] if quoted else value, quoted)
    if operator not in ("=", "!=") and condition.number is None:
        raise Invalid(f"{name} {operator} needs a number, not {value!r}")
    return condition

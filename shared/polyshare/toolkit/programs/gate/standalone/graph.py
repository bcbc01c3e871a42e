"""Builds the ONNX graph of standalone.onnx with Python's operators: `a + b` adds a node. Arithmetic is in float64."""

from __future__ import annotations

import functools
import operator
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.programs.onnx_files.graph_builder import GraphBuilder

ML = "ai.onnx.ml"


class Graph(GraphBuilder):
    def __init__(self, domains: dict[str, int]) -> None:
        super().__init__("float64", domains)
        self._flags: list[Value] = []

    def value(self, item: Any) -> Value:
        """A constant of numbers or of a text; a Value stays as it is."""
        if isinstance(item, Value):
            return item
        return Value(self, self.constant(np.array(item, object)) if isinstance(item, str) else self.number(item))

    def exact(self, array: Any) -> Value:
        """A constant that keeps its type, such as positions or sizes."""
        return Value(self, self.constant(array))

    def joined(self, blocks: Sequence[Value]) -> Value:
        return blocks[0].apply("Concat", *blocks[1:], axis=1)

    def flag(self, rows: Value) -> None:
        """Mark the rows for which `rows` is true as refused. `flagged` combines all such marks."""
        self._flags.append(rows)

    def flagged(self, start: Value) -> Value:
        """Whether each row is marked in `start`, or has been refused."""
        return functools.reduce(operator.or_, self._flags, start)


@dataclass(frozen=True)
class Value:
    graph: Graph
    name: str

    def apply(self, kind: str, *others: Any, **attributes: Any) -> Value:
        """The output of an operator whose first input is this value."""
        names = [self.graph.value(other).name for other in others]
        return Value(self.graph, self.graph.node(kind, self.name, *names, **attributes))

    def __add__(self, other: Any) -> Value:
        return self.apply("Add", other)

    def __sub__(self, other: Any) -> Value:
        return self.apply("Sub", other)

    def __mul__(self, other: Any) -> Value:
        return self.apply("Mul", other)

    def __truediv__(self, other: Any) -> Value:
        return self.apply("Div", other)

    def __floordiv__(self, other: Any) -> Value:
        return (self / other).apply("Floor")

    def __mod__(self, other: Any) -> Value:
        return self - self // other * other

    def __abs__(self) -> Value:
        return self.apply("Abs")

    def __lt__(self, other: Any) -> Value:
        return self.apply("Less", other)

    def __le__(self, other: Any) -> Value:
        return self.apply("LessOrEqual", other)

    def __gt__(self, other: Any) -> Value:
        return self.apply("Greater", other)

    def __ge__(self, other: Any) -> Value:
        return self.apply("GreaterOrEqual", other)

    def __and__(self, other: Value) -> Value:
        return self.apply("And", other)

    def __or__(self, other: Value) -> Value:
        return self.apply("Or", other)

    def __invert__(self) -> Value:
        return self.apply("Not")

    def equals(self, other: Any) -> Value:
        return self.apply("Equal", other)

    def is_nan(self) -> Value:
        return self.apply("IsNaN")

    def choose(self, if_true: Any, if_false: Any) -> Value:
        return self.apply("Where", if_true, if_false)

    def cast(self, dtype: str = "float64") -> Value:
        return Value(self.graph, self.graph.cast(self.name, dtype))

    def shaped(self, *shape: int) -> Value:
        return Value(self.graph, self.graph.shaped(self.name, *shape))

    def column(self) -> Value:
        """Reshape [rows] to [rows, 1]."""
        return self.apply("Unsqueeze", self.graph.exact([1]))

    def take(self, positions: Any, axis: int = 1) -> Value:
        return self.apply("Gather", self.graph.exact(positions), axis=axis)

    def by_row(self, kind: str) -> Value:
        """Reduce [rows, width] to [rows], with an operator such as ReduceSum."""
        return self.apply(kind, self.graph.exact([1]), keepdims=0)

    def any(self) -> Value:
        """For each row of [rows, width], whether it has a true value."""
        return self.by_row("ReduceMax")

    def matches(self, pattern: str) -> Value:
        """Whether each text as a whole fits a pattern of RE2."""
        return self.apply("RegexFullMatch", pattern=pattern)

    def looked_up(self, numbers: Mapping[str, int], default: int) -> Value:
        entries = {"keys_strings": list(numbers), "values_int64s": list(numbers.values())}
        return self.apply("LabelEncoder", domain=ML, default_int64=default, **entries)


def literal(text: str) -> str:
    """The pattern of RE2 for a text. It works in brackets too."""
    return "".join(character if character.isalnum() else rf"\x{{{ord(character):x}}}" for character in text)


def one_of(patterns: Iterable[str]) -> str:
    return f"(?:{'|'.join(patterns)})"


def containing(pattern: str) -> str:
    return f"(?s:.*){pattern}(?s:.*)"

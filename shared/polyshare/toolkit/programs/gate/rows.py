"""Generates input rows that fit a model's signature: random ones, edge cases, and rows that it may refuse."""

from __future__ import annotations

import dataclasses
import math
from dataclasses import dataclass
from typing import Any

import numpy as np

from polyshare.toolkit.model_files.onnx_operators import OperatorRefused
from polyshare.toolkit.programs.gate.task import GateTask
from polyshare.toolkit.programs.signature import HINTS

SIZES = (8, 16, 12)  # tried for free dimensions other than the batch; most rows have the first
TEXT_LENGTHS = (1, 3, 8, 20)  # words
# Mixed into generated texts, because converters and languages differ in how they split and lower them.
ODD_WORDS = ("Größe", "élève", "año", "Привет", "œuvre", "it's", "e-mail", "C++", "3.14", "x", "snake_case", "ÜBER")
SEPARATORS = (" ", " ", " ", ", ", ". ", " – ", "/", "  ", "\n")
MAX_WIDTH = 1_000_000  # numbers in a row
HEAVY, HEAVY_BATCH = 100_000, 7  # from this many numbers in the inputs and outputs of a row, batches are small
WHOLE_RANGE = ("int8", "uint8")  # without hints, these types get every value
DTYPES = (
    "float16", "float32", "float64", "int8", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64", "bool",
    "string",
)  # fmt: skip

Columns = dict[str, np.ndarray]


@dataclass(frozen=True)
class InputSpace:
    """A model's inputs, and what is known about their values. Raises Refused if no rows can be generated for them."""

    inputs: list[dict[str, Any]]
    sizes: dict[str, tuple[int, ...]]  # of free dimensions, by name
    test: Columns | None  # registered test rows, not yet cast
    which: int = 0  # index into the sizes
    row_size: int = 0  # the numbers in a row's inputs and outputs, if the row is heavy (see HEAVY); else 0
    has_spectrum: bool = False

    @classmethod
    def of(cls, task: GateTask, test: Columns | None) -> InputSpace:
        inputs = [_checked(one) for one in task.inputs]
        sizes: dict[str, tuple[int, ...]] = {}
        for one in inputs:
            _check_type(one)
            for axis, name in _free(one):
                wanted = tuple(int(size) for size in task.sizes.get(name, SIZES))
                if not wanted or min(wanted) < 1:
                    raise OperatorRefused(
                        f"the sizes stated for the dimension {name!r} are {wanted}: they must be 1 or more"
                    )
                if test is not None:  # all its rows have one size
                    wanted = (test[one["name"]].shape[axis], *wanted)
                sizes.setdefault(name, tuple(dict.fromkeys(wanted)))
        _check_batch_sizes(inputs)
        space = cls(inputs, sizes, test, row_size=task.row_size, has_spectrum=task.has_spectrum)
        widest = max(space.variant(which).width for which in range(space.variants))
        if widest > MAX_WIDTH:
            raise OperatorRefused(f"a row of the model's inputs has {widest} numbers, over the limit of {MAX_WIDTH}")
        return space

    @property
    def basis(self) -> str:
        """The source of the generated rows: registered `data`, the `description` of all inputs, or `none`."""
        if self.test is not None:
            return "data"
        described = all(
            one["dtype"] in ("bool", *WHOLE_RANGE) or one.keys() & (set(HINTS) - {"order"}) for one in self.inputs
        )
        return "description" if described else "none"

    @property
    def batch(self) -> int | None:
        """Rows per batch, if the model fixes it."""
        return next((one["shape"][0] for one in self.inputs if isinstance(one["shape"][0], int)), None)

    @property
    def variants(self) -> int:
        """The number of sizes that are tried for free dimensions."""
        return max((len(sizes) for sizes in self.sizes.values()), default=1)

    def variant(self, which: int) -> InputSpace:
        """The same inputs with other sizes of free dimensions. Test rows fit only the first."""
        return dataclasses.replace(self, which=which)

    @property
    def width(self) -> int:
        """Numbers per row, over all inputs."""
        return sum(math.prod(self.inner(one)) for one in self.inputs)

    def at_once(self, rows: int) -> int:
        """The size of a batch: `rows`, or fewer if the rows are heavy."""
        return min(rows, HEAVY_BATCH) if self.row_size else rows

    @property
    def cost(self) -> int:
        """How many numbers a row needs. This limits the number of rows."""
        return max(1, self.width, self.row_size)

    def inner(self, one: dict[str, Any]) -> list[int]:
        """The shape of one row of an input."""
        free = dict(_free(one))
        shape = [self.sizes[free[axis]] if axis in free else size for axis, size in enumerate(one["shape"])]
        return [size[self.which % len(size)] if isinstance(size, tuple) else int(size) for size in shape[1:]]

    def known(self, one: dict[str, Any]) -> np.ndarray | None:
        """The test rows of an input, if they have these sizes."""
        return None if self.test is None or self.which else self.test[one["name"]]

    def bounds(self, one: dict[str, Any]) -> tuple[np.ndarray, np.ndarray]:
        """Lowest and highest value of each number in a row, from the test data, else the hints, else the type."""
        inner, hinted = self.inner(one), one.get("range")
        known = None if self.test is None else self.test[one["name"]]
        default: tuple[float, float] = (-3.0, 3.0)
        if one["dtype"] in WHOLE_RANGE:
            default = (np.iinfo(one["dtype"]).min, np.iinfo(one["dtype"]).max)
        elif "int" in one["dtype"]:
            default = (0, 9)
        low, high = np.full(inner, default[0], dtype=float), np.full(inner, default[1], dtype=float)
        if known is not None and known.dtype.kind in "fiub":
            numbers = known.astype(np.float64)
            numbers = np.where(np.isfinite(numbers), numbers, 0)
            low, high = numbers.min(axis=0), numbers.max(axis=0)
            if self.which:
                low, high = np.full(inner, low.min()), np.full(inner, high.max())
        elif hinted:
            pairs = np.array(hinted, dtype=np.float64).T
            low, high = (np.broadcast_to(values if inner else values[0], inner) for values in pairs)
        elif one.get("between"):
            low, high = np.full(inner, one["between"][0], dtype=float), np.full(inner, one["between"][1], dtype=float)
        return _clip(one, low), _clip(one, high)

    def typed(self, one: dict[str, Any], values: np.ndarray) -> np.ndarray:
        """Convert generated numbers to an input's type; integers stay within its bounds."""
        if "int" in one["dtype"]:
            low, high = self.bounds(one)
            values = np.clip(np.rint(values), low, high)
        return cast(_clip(one, values), one["dtype"])


def _check_type(one: dict[str, Any]) -> None:
    if one["dtype"] not in DTYPES:
        raise OperatorRefused(f"the input {one['name']!r} has dtype {one['dtype']!r}; supported: {', '.join(DTYPES)}")
    if not one["shape"]:
        raise OperatorRefused(f"the input {one['name']!r} is a scalar: give it a first axis for the batch")


def _check_batch_sizes(inputs: list[dict[str, Any]]) -> None:
    fixed = {one["shape"][0] for one in inputs if isinstance(one["shape"][0], int)}
    if len(fixed) > 1 or min(fixed, default=1) < 1:
        raise OperatorRefused(f"the model's inputs have batches of {sorted(fixed)} rows: they must have the same size")


def _checked(one: dict[str, Any]) -> dict[str, Any]:
    """An input whose range is usable: [lowest, highest], or such a pair for each number on its last axis."""
    if not one.get("range"):
        return one
    width = one["shape"][-1] if len(one["shape"]) > 1 else 1
    try:
        pairs = np.array(one["range"], dtype=np.float64)
        if pairs.ndim == 1:
            pairs = pairs[np.newaxis]
        if pairs.ndim != 2 or pairs.shape[1] != 2 or len(pairs) not in (1, width):
            raise ValueError
        if not (np.all(np.isfinite(pairs)) and np.all(pairs[:, 0] <= pairs[:, 1])):
            raise ValueError
    except (ValueError, TypeError) as error:
        raise OperatorRefused(
            f"the range of the input {one['name']!r} must be [lowest, highest], or {width or 1} such pairs, one for "
            f"each column, not {str(one['range'])[:200]}"
        ) from error
    return {**one, "range": pairs.tolist()}


def _clip(one: dict[str, Any], values: np.ndarray) -> np.ndarray:
    """Clip finite numbers to the hint `between`."""
    if not one.get("between"):
        return values
    low, high = one["between"]
    return np.where(np.isfinite(values), np.clip(values, float(low), float(high)), values)


def cast(array: np.ndarray, dtype: str) -> np.ndarray:
    if dtype == "string":
        return array.astype(str)
    with np.errstate(all="ignore"):
        return array.astype(dtype)


def generated(space: InputSpace, count: int, random: np.random.Generator) -> Columns:
    """Random rows in and around the known range of the data."""
    return {one["name"]: _random(space, one, count, random) for one in space.inputs}


def edges(space: InputSpace, random: np.random.Generator) -> Columns:
    """Zeros, ones, corners of the data's range, values just beyond it, and denormals."""
    out: Columns = {}
    for one in space.inputs:
        inner = space.inner(one)
        if one["dtype"] in ("string", "bool") or one.get("columns") or one.get("categories"):
            out[one["name"]] = _random(space, one, 10, random)
            continue
        low, high = space.bounds(one)
        smallest = float(np.finfo(one["dtype"]).smallest_subnormal) if "float" in one["dtype"] else 0
        tiny = np.full(inner, smallest)
        corner = np.where(random.random(tuple(inner)) < 0.5, low, high)
        middle, half = (low + high) / 2, (high - low) / 2
        rows = [np.zeros(inner), np.ones(inner), -np.ones(inner), low, high, corner, low + high - corner]
        rows += [middle + 2 * half, tiny, -tiny]
        if space.has_spectrum:  # a constant's spectrum is only rounding errors, which a logarithm makes large
            rows = [row if np.ptp(row) else np.zeros(inner) for row in rows]
        out[one["name"]] = space.typed(one, np.stack(rows))
    return out


def refusable(space: InputSpace, count: int, random: np.random.Generator) -> list[tuple[str, Columns]]:
    """Rows that a model may refuse, by origin: some NaN, only NaN, infinities, extremes, unknown words."""
    found: list[tuple[str, Columns]] = []
    floats = [one for one in space.inputs if one["dtype"].startswith("float")]
    if floats:
        for origin, share, values in (
            ("nan", 0.2, (math.nan,)),
            ("nan", 1.0, (math.nan,)),
            ("infinity", 0.2, (math.inf, -math.inf)),
            ("extreme", 0.5, (1.0, -1.0)),
        ):
            columns = generated(space, count, random)
            for one in floats:
                array = columns[one["name"]]
                hit = random.random(array.shape) < share
                factor = float(np.finfo(one["dtype"]).max) / 4 if origin == "extreme" else 1.0
                array[hit] = (random.choice(values, array.shape) * factor)[hit]
            found.append((origin, columns))
    words = [one for one in space.inputs if one["dtype"] == "string"]
    if words:
        columns = generated(space, count, random)
        odd = ["", "unseen", "ÜBER straße", "x" * 300, "a b\tc\nd", "0", " ", "nan"]
        for one in words:
            inner = space.inner(one)
            some = np.array([odd[i % len(odd)] for i in range(count)], dtype=str).reshape(count, *[1] * len(inner))
            columns[one["name"]] = np.broadcast_to(some, (count, *inner)).copy()
        found.append(("unknown", columns))
    return found


def _free(one: dict[str, Any]) -> list[tuple[int, str]]:
    """The free axes of an input with their names. Equal names mean equal sizes."""
    axes = list(enumerate(one["shape"]))[1:]
    return [(axis, size or f"{one['name']}/{axis}") for axis, size in axes if not isinstance(size, int)]


def _random(space: InputSpace, one: dict[str, Any], count: int, random: np.random.Generator) -> np.ndarray:
    inner, known = space.inner(one), space.known(one)
    if one["dtype"] == "string":
        return _texts(one, inner, count, random, known)
    if one["dtype"] == "bool":
        return random.random((count, *inner)) < 0.5
    columns = one.get("columns") or [one.get("categories")]
    if len(columns) == math.prod(inner) and all(columns):
        picks = [random.choice(np.array(c, dtype=np.float64), count) for c in columns]
        return cast(np.stack(picks, axis=1).reshape(count, *inner), one["dtype"])
    low, high = space.bounds(one)
    extent = high - low
    values = low + extent * random.random((count, *inner))
    if "int" in one["dtype"] and known is None:
        return space.typed(one, values)
    third = count // 3  # a third is spread wider than the data
    values[:third] = (low + high) / 2 + extent / 2 * random.standard_normal((third, *inner))
    last = slice(count - third, count)
    if known is None:  # a third has whole numbers, which make ties
        values[last] = np.where(extent >= 2, np.rint(values[last]), values[last])
    elif known.dtype.kind in "fiub":  # a third is close to real rows
        near = known[random.integers(0, len(known), third)].astype(np.float64)
        values[third : 2 * third] = np.where(np.isfinite(near), near, 0) + extent * 0.05 * random.standard_normal(
            (third, *inner)
        )
        if np.all(known == np.rint(np.where(np.isfinite(known.astype(float)), known, 0.5))):
            values[last] = np.rint(values[last])
    return space.typed(one, values)


def _texts(
    one: dict[str, Any], inner: list[int], count: int, random: np.random.Generator, known: np.ndarray | None
) -> np.ndarray:
    size = math.prod(inner)
    if one.get("text"):
        words = np.array([str(word) for word in one["text"]])
        texts = [_text(words, length, random) for length in random.choice(TEXT_LENGTHS, count * size)]
        made = np.array(texts, dtype=str).reshape(count, *inner)
        if known is None:
            return made
        return np.where(random.random(made.shape) < 0.5, made, known[random.integers(0, len(known), count)].astype(str))
    columns = one.get("columns") or [one.get("categories")] * size
    if len(columns) == size and all(columns):
        picks = [random.choice(np.array([str(v) for v in c]), count) for c in columns]
        return np.stack(picks, axis=1).reshape(count, *inner)
    if known is not None:
        return known[random.integers(0, len(known), count)].astype(str)
    return np.array([f"word{n}" for n in random.integers(0, 50, count * size)], dtype=str).reshape(count, *inner)


def _text(words: np.ndarray, length: int, random: np.random.Generator) -> str:
    """A text of known words. Half of them are plain; the others have capitals, accents, numbers and punctuation."""
    chosen = random.choice(words, length)
    if random.random() < 0.5:
        return " ".join(chosen)
    chosen = np.where(random.random(length) < 0.2, random.choice(ODD_WORDS, length), chosen)
    cased = [
        word.capitalize() if capital else word
        for word, capital in zip(chosen, random.random(length) < 0.3, strict=True)
    ]
    return "".join(word + separator for word, separator in zip(cased, random.choice(SEPARATORS, length), strict=True))

"""Units of measurement: which spellings mean the same, and which units convert to each other."""

from __future__ import annotations

import functools
import re
import unicodedata

_PREFIXES = {"n": 1e-9, "μ": 1e-6, "u": 1e-6, "m": 1e-3, "c": 1e-2, "h": 1e2, "k": 1e3, "M": 1e6, "G": 1e9, "T": 1e12}
_BINARY_PREFIXES = {"Ki": 2.0**10, "Mi": 2.0**20, "Gi": 2.0**30, "Ti": 2.0**40}
_OF_DATA = ("B", "b", "bit", "Bps", "bps")
# Only the usual prefixes convert, because MM, ML or mhz are far more often mistyped than meant.
_USUAL_PREFIXES = {
    **dict.fromkeys(("W", "Wh", "VA", "var", "J"), "μumkMGT"),
    **dict.fromkeys(("V", "A", "Ah", "g"), "nμumk"),
    **dict.fromkeys(("s", "S", "Sv", "mol"), "nμum"),
    **dict.fromkeys(("l", "L", "bar"), "μum"),
    **dict.fromkeys(_OF_DATA, "kMGT"),
    "Hz": "kMG",
    "Pa": "hkMG",
    "Ω": "mkM",
    "N": "mk",
    "m": "nμumck",
}
_SIZES = {  # by symbol: its base unit, and its size in that unit
    **{base: (base, 1.0) for base in _USUAL_PREFIXES},
    **{prefix + base: (base, _PREFIXES[prefix]) for base, usual in _USUAL_PREFIXES.items() for prefix in usual},
    **{prefix + base: (base, size) for base in _OF_DATA for prefix, size in _BINARY_PREFIXES.items()},
    "min": ("s", 60.0),
    "h": ("s", 3600.0),
}
_SYMBOL = r"(?:[^\W\d_]|[°%‰$€£¥])+(?:\^?[-−]?[1-4][A-Z]?|\.)?"  # kWh, m3, s^-1, mmH2O or in.
_UNIT = re.compile(rf"/?{_SYMBOL}(?:(?: ?[/·⋅*] ?|[- (]|/\d+ ?)\(?{_SYMBOL}\)?){{0,3}}")  # l/100 km, deg C or W/(m2·K)
_MAX_LENGTH = 24  # of a unit
_LETTERS = re.compile(r"[^\W\d_]+")
_DECORATION = re.compile(r"[][()\s_^°]|deg(rees?)?", re.IGNORECASE)
_PLURAL = re.compile(r"(?<=[a-z]{3})s$|(?<=^lb)s$")
_PREFIXED = re.compile(rf"(?P<prefix>[kmgt]i|[nμumckgt]|)(?P<base>{'|'.join(_USUAL_PREFIXES)}|ohm)", re.IGNORECASE)
_CASED_PREFIXES = ("m", "n")  # mW and MW; nm and Nm
_CASED_BASES = ("b", "bps", "s")  # bits and bytes; seconds and siemens
_SPELLINGS = ("c celsius", "f fahrenheit", "k kelvin", "% percent pct %rh", "rpm 1/min r/min", "hpa mbar", "day d")
_SYNONYMS = {word: words.split()[0] for words in _SPELLINGS for word in words.split()}
_WORDS = {
    "watt": "W", "kilowatt": "kW", "volt": "V", "meter": "m", "sec": "s", "second": "s", "minute": "min", "hr": "h",
    "hour": "h", "kph": "km/h",
}  # fmt: skip
_BITS = re.compile(r"([kmgt]i?|)bits?", re.IGNORECASE)
_BYTES = re.compile(r"([kmgt]i?|)bytes?", re.IGNORECASE)
_PER_SECOND = re.compile(r"((?i:[kmgt]i?|)[bB])ps")
# These convert to no other unit, but they are no spelling of another one either.
_WITHOUT_FACTOR = (
    "c", "f", "k", "%", "‰", "ppm", "ppb", "rpm", "db", "dbm", "hp", "psi", "atm", "mph", "lb", "oz", "in", "ft", "mi",
    "gal", "cal", "kcal", "day", "week", "month", "year",
)  # fmt: skip
_IN_NAME = re.compile(r".*[(\[]([^][()]+)[)\]]")
_CACHED = 1024


def is_unit(text: str) -> bool:
    """Whether a text after a number has the form of a unit. It must be in Unicode's form NFKC."""
    return len(text) <= _MAX_LENGTH and _UNIT.fullmatch(text) is not None


def are_same(first: str, second: str) -> bool:
    """Whether two texts spell one unit. Letter case counts only where it makes another unit, as in Mb/s and MB/s."""
    return first == second or _spelling(first) == _spelling(second)


@functools.lru_cache(_CACHED)
def factor(given: str, wanted: str) -> float | None:
    """The factor from one unit to another, such as 1000 from kWh/day to Wh/day. None if it isn't known."""
    if are_same(given, wanted):
        return 1.0
    given_symbol, _, given_rest = _standard(given).partition("/")
    wanted_symbol, _, wanted_rest = _standard(wanted).partition("/")
    given_size = _size(given_symbol)
    wanted_size = _size(wanted_symbol)
    if given_size is None or wanted_size is None or not are_same(given_rest, wanted_rest):
        return None
    return given_size[1] / wanted_size[1] if are_same(given_size[0], wanted_size[0]) else None


def is_known(text: str) -> bool:
    """Whether a text consists of symbols that this module knows."""
    return all(_meanings(text))


def differ(first: str, second: str) -> bool:
    """Whether two texts are certainly different units. An unknown symbol can be a spelling of any other."""
    if are_same(first, second):
        return False
    own = _meanings(first)
    other = _meanings(second)
    if len(own) != len(other):
        return all(own) and all(other)
    return any(one and another and one.isdisjoint(another) for one, another in zip(own, other, strict=True))


def in_name(name: str) -> str:
    """The known unit in brackets at the end of a column's name, as in `Power [kW]`; else empty."""
    if not name.endswith((")", "]")):
        return ""
    match = _IN_NAME.fullmatch(unicodedata.normalize("NFKC", name))
    return match[1].strip() if match and is_known(match[1]) else ""


def advice(wanted: str, *, may_be_same: bool) -> str:
    """The remedies for the message that refuses another unit than the `wanted` one."""
    convert = f"Convert the values to {wanted}"
    if not may_be_same:
        return convert
    return (
        f"{convert}. If each of these is only another spelling of the training's unit, use --param same_units=true, "
        "which converts nothing"
    )


def differ_in_names(first: str, second: str) -> bool:
    """Whether two names of columns, which are alike without their letter case, state different units."""
    pairs = zip(_LETTERS.findall(first)[::-1], _LETTERS.findall(second)[::-1], strict=False)
    symbols = (pair for pair in pairs if all(len(word) > 1 and word in _SIZES for word in pair))
    return any(not are_same(*pair) for pair in symbols)


def _standard(unit: str) -> str:
    """A unit with symbols instead of words, and without brackets and the like: Mb/s for [Mbps]."""
    bare = _DECORATION.sub("", unicodedata.normalize("NFKC", unit.replace("º", "°")))
    return _LETTERS.sub(lambda word: _symbol(word[0]), bare)


def _symbol(word: str) -> str:
    if bits := _BITS.fullmatch(word):
        return f"{bits[1]}b"
    if octets := _BYTES.fullmatch(word):
        return f"{octets[1]}B"
    if rate := _PER_SECOND.fullmatch(word):
        return f"{rate[1]}/s"
    return _WORDS.get(word.lower().removesuffix("s"), word)


def _size(symbol: str) -> tuple[str, float] | None:
    """A symbol's base unit and its size in that unit; None if the symbol is unknown or ambiguous.

    Any letter case that leaves no doubt is accepted: KW is kW, but mw can be mW or MW.
    """
    if symbol in _SIZES:
        return _SIZES[symbol]
    spelling = _spelling(symbol)
    if spelling.startswith("m") and f"M{spelling[1:]}" in _by_spelling():
        return None
    return _by_spelling().get(spelling)


@functools.cache
def _by_spelling() -> dict[str, tuple[str, float]]:
    return {_spelling(symbol): size for symbol, size in _SIZES.items() if _standard(symbol) == symbol}


@functools.lru_cache(_CACHED)
def _meanings(unit: str) -> tuple[frozenset[str], ...]:
    """For each part between slashes, the spellings of the known symbols that it can stand for."""
    found = []
    for part in _standard(unit).split("/"):
        symbol = part.rstrip("23")
        power = part.removeprefix(symbol)
        spelling = _spelling(symbol)
        if _size(symbol) or spelling in _WITHOUT_FACTOR:
            known = [spelling]
        else:
            known = [other for other in _by_spelling() if other.lower() == spelling.lower()]
        found.append(frozenset(other + power for other in known))
    return tuple(found)


def _spelling(unit: str) -> str:
    """A normal form that is the same for all spellings of a unit."""
    bare = _standard(unit)
    return _SYNONYMS.get(bare.lower()) or _LETTERS.sub(lambda word: _folded(word[0]), bare)


def _folded(word: str) -> str:
    symbol = _PREFIXED.fullmatch(word)
    if symbol is None:
        return _PLURAL.sub("", word.lower())
    prefix, base = symbol.groups()
    if prefix.lower() not in _CASED_PREFIXES:
        prefix = prefix.lower()
    if base.lower() in _CASED_BASES:
        return prefix + base[0] + base[1:].lower()
    return prefix + base.lower()

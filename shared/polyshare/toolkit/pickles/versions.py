"""Finds the package versions that saved a pickle, joblib or skops file, and the requirements for loading it."""

from __future__ import annotations

import pickle
import re
import struct
import zipfile
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import IO

from polyshare.toolkit.model_files import content

TRANSLATORS = ("uv:translator-sklearn", "uv:translator-boosting")  # the environments that load such files

_OPTIONAL = ("imbalanced-learn",)  # packages that the translators lack, and that save no version
_CHUNK, _OVERLAP = 1024 * 1024, 1024
_OLDER_LIGHTGBM = "4.6 or older"
_VERSION = rb"(\d{1,3}\.\d{1,3}(?:\.\d{1,3})?(?:(?:rc|\.post|\.dev)\d)?)"
_MARKS = (  # Each pair has a package or a trait, and a pattern whose groups are its version. A literal start is fast.
    ("scikit-learn", rb"_sklearn_version.{0,14}?(?:\x8c.|X.\0\0\0)" + _VERSION),
    ("scikit-learn", rb'_sklearn_version": \{[^}]{0,900}?"content": "\\"' + _VERSION),
    ("xgboost", rb"version\[#L\0{7}\x03[iU](.)[iU](.)[iU](.)"),
    ("xgboost", rb'"version":\[(\d),(\d\d?),(\d\d?)\]'),
    ("xgboost", rb"xgboost\.(?:sklearn|core)"),
    ("lightgbm", rb"tree(?:\n|\\\\n)version=v(\d)"),
    ("lightgbm", rb"lightgbm\.(?:sklearn|basic)"),
    ("catboost", rb"catboost\.core"),
    ("imbalanced-learn", rb"imblearn\."),
    ("class trees", rb"TreeClassifier"),
    ("calibration", rb"sklearn\.calibration"),
    ("lightgbm 4.7", rb"_fitted_with_feature_names"),
    ("numpy 2", rb"numpy\._core"),
)


def saved_with(file: IO[bytes], limit: int = 8 * 1024**3) -> dict[str, str]:
    """The packages named in a file's first `limit` bytes after decompression, each with its version or "".

    Example: `{"scikit-learn": "1.3.2", "lightgbm": "3"}`. LightGBM saves only its major version.
    """
    start = file.read(32)
    if start[:4] == b"binf" and len(start) == 32:  # XGBoost's binary format, which version 3.1 dropped
        return {"xgboost": "{}.{}".format(*struct.unpack("<II", start[24:]))}
    found: dict[str, str] = {}
    data = b""
    file.seek(0)
    with suppress(*content.BROKEN):  # the code that loads the model reports a damaged file
        for chunk in _chunks(file, start):
            data = data[-_OVERLAP:] + chunk
            for package, pattern in _MARKS:
                if mark := re.search(pattern, data, re.DOTALL):
                    version = ".".join(one.decode() if one[:1].isdigit() else str(one[0]) for one in mark.groups())
                    if version.startswith(found.get(package, "")):  # a chunk can end inside a version
                        found[package] = version
            limit -= len(chunk)
            if limit <= 0:
                break
    # LightGBM 4.7 added a decision_function, which calibrators prefer to the probabilities that they were fitted on.
    if found.get("lightgbm") == "4" and "calibration" in found and "lightgbm 4.7" not in found:
        found["lightgbm"] = _OLDER_LIGHTGBM
    return found


def differing(saved: Mapping[str, str], installed: Mapping[str, str], parts: int = 3) -> dict[str, str]:
    """The saved versions whose first `parts` numbers are not those of the installed ones."""
    return {
        name: version
        for name, version in saved.items()
        if name in installed
        and any(a != b for a, b in zip(_numbers(version)[:parts], _numbers(installed[name]), strict=False))
        and not (version == _OLDER_LIGHTGBM and (4,) < _numbers(installed[name]) < (4, 7))
    }


def lacking(saved: Mapping[str, str], installed: Mapping[str, str]) -> list[str]:
    """The packages that a file needs and that are not installed."""
    return [name for name in _OPTIONAL if name in saved and name not in installed]


def is_misread(saved: Mapping[str, str], other: Mapping[str, str]) -> bool:
    """Whether newer packages load a file without an error, but answer differently. `other` is from `differing`."""
    has_counts = "class trees" in saved and () < _numbers(other.get("scikit-learn", "")) < (1, 4)
    # From version 1.4 on, scikit-learn reads the counts in the leaves of older trees as shares.
    return has_counts or ("lightgbm" in other and "calibration" in saved)


def requirements(saved: Mapping[str, str]) -> list[str]:
    """The saved versions, and the bounds of other packages that these need but don't declare."""
    lines = []
    for name, version in saved.items():
        pin = f"=={version}" if version.count(".") > 1 else f"=={version.partition(' ')[0]}.*"
        # The package xgboost-cpu saves 500 MB of CUDA; its first version is 2.1.1.
        if name == "xgboost" and _numbers(version) >= (2, 1):
            small = pin.replace("==2.1.0", "==2.1.1")
            lines += [f"xgboost-cpu{small}; platform_machine=='x86_64'", f"xgboost{pin}; platform_machine!='x86_64'"]
        elif version:
            lines.append(name + pin)
        elif name in _OPTIONAL:
            lines.append(name)
    return lines + _undeclared_bounds(saved)


def _undeclared_bounds(saved: Mapping[str, str]) -> list[str]:
    def before(name: str, *version: int) -> bool:
        return () < _numbers(saved.get(name, "")) < version

    lines = []
    if "scikit-learn" not in saved and (before("xgboost", 3, 1, 3) or before("lightgbm", 4)):
        lines.append("scikit-learn<1.6" if before("xgboost", 3) or before("lightgbm", 4) else "scikit-learn<1.8")
    if "numpy 2" not in saved and (before("scikit-learn", 1, 4, 2) or before("xgboost", 2, 1) or before("lightgbm", 4)):
        lines += ["numpy<2", "pandas<3", "pyarrow<21"]
    elif before("scikit-learn", 1, 5, 1):  # it writes to arrays that pandas 3 makes read-only
        lines.append("pandas<3")
    return lines


def _numbers(version: str) -> tuple[int, ...]:
    return tuple(map(int, re.findall(r"\d+", version)))


def _chunks(file: IO[bytes], start: bytes) -> Iterator[bytes]:
    """The decompressed content of a pickle or a skops archive; nothing for other files."""
    if start.startswith(content.ZIP):
        with zipfile.ZipFile(file) as archive:
            for name in archive.namelist():
                if name == "schema.json" or name.endswith(".bin"):
                    with archive.open(name) as member:
                        while chunk := member.read(_CHUNK):
                            yield chunk
        return
    unpacked = content.unpacked(file)
    if unpacked.read(1) == pickle.PROTO:
        yield from iter(lambda: unpacked.read(_CHUNK), b"")

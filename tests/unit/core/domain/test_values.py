"""Values, durations and sizes as people type them."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from polyshare.core.domain.metadata import Scalar
from polyshare.core.domain.sizes import read_bytes
from polyshare.core.domain.values import read_metadata, read_pairs, read_parameter, write_parameter


@pytest.mark.parametrize(
    ("text", "metadata", "parameter"),
    [
        ("1.10", "1.10", 1.1),
        ("0.10", "0.10", 0.1),
        ("1e-3", "1e-3", 0.001),
        (".5", ".5", 0.5),
        ("+49", "+49", 49),
        ("1.0", 1.0, 1.0),
        ("-3", -3, -3),
        ("0.00001", 1e-5, 1e-5),
        ("1e-05", 1e-5, 1e-5),
        ("None", "None", None),
        ("False", "False", False),
        ("false", False, False),
        ('"1.10"', "1.10", "1.10"),
        ("summarize: ", "summarize:", "summarize: "),
        *[(text, text, text) for text in ("007", "1234e56", "12e3456", "1e-999", "9" * 16, "1,5", "nan", "none", "")],
        *[(text, text, text) for text in ("(8,4)", "[8, 4]", "{0: 1}", '"a" or "b"', "2024_01")],
    ],
)
def test_typed_value(text: str, metadata: Scalar, parameter: Scalar) -> None:
    assert repr((read_metadata(text), read_parameter(text))) == repr((metadata, parameter))


def test_spaces_around_the_equals_sign_are_trimmed() -> None:
    for read in (read_metadata, read_parameter):
        assert read_pairs(["owner = Ana", " n= 3"], read) == {"owner": "Ana", "n": 3}


@given(st.none() | st.booleans() | st.integers(-999, 999) | st.floats(-1e15, 1e15) | st.text() | st.text('01.e" '))
def test_written_parameter_is_read_back(value: Scalar) -> None:
    assert repr(read_parameter(write_parameter(value).strip())) == repr(value)


def test_sizes() -> None:
    assert set(map(read_bytes, ("2G", "2Gi", "2gb", "2 GiB", "2048m", "2147483648"))) == {2**31}
    assert set(map(read_bytes, ("", "G", "2i", "2Gbit", "1,5G", "9" * 400))) == {None}

"""RLP: the same results as the package rlp, and nothing but the canonical form."""

from __future__ import annotations

import pytest
import rlp as reference  # type: ignore[import-untyped]
from hypothesis import given
from hypothesis import strategies as st

from polyshare.core.domain import rlp
from polyshare.errors import Invalid

ITEMS = st.recursive(st.binary(max_size=70), lambda inner: st.lists(inner, max_size=6), max_leaves=12)


def _depth(item: rlp.Item) -> int:
    return 1 + max(map(_depth, item), default=0) if isinstance(item, list) else 0


@given(ITEMS)
def test_encoding_is_that_of_the_reference(item: rlp.Item) -> None:
    encoded = rlp.encode(item)
    assert encoded == reference.encode(item)
    if _depth(item) <= 8:
        assert rlp.decode(encoded) == item


@given(st.binary(max_size=80))
def test_decoder_accepts_only_what_the_encoder_returns(data: bytes) -> None:
    try:
        item = rlp.decode(data)
    except Invalid:
        return
    assert rlp.encode(item) == data


@pytest.mark.parametrize("text", ["", "8101", "b801ff", "b90038", "f800", "c101c1", "8000", "c2", "b8", "ff" * 9])
def test_other_forms_are_refused(text: str) -> None:
    with pytest.raises(Invalid):
        rlp.decode(bytes.fromhex(text))


def test_deep_nesting_is_refused() -> None:
    data = b""
    for _ in range(2000):
        data = rlp.encode([data]) if not data else rlp._with_length(0xC0, data)
    with pytest.raises(Invalid, match="deeply"):
        rlp.decode(data)


def test_numbers_have_no_leading_zeros() -> None:
    assert rlp.number(b"") == 0
    assert rlp.number(b"\1\0") == 256
    for wrong in (b"\0", b"\0\1", b"\1" * 33, [b"\1"]):
        with pytest.raises(Invalid):
            rlp.number(wrong)  # type: ignore[arg-type]

"""Texts are split into the same words as in the training of stored models."""

import random
import unicodedata

import pyarrow as pa
import pyarrow.compute as pc

from polyshare.toolkit.data.cells import prose


def test_words_are_those_that_released_models_were_trained_on():
    """Releases up to format 4 split texts with these functions of Arrow."""
    assigned = [chr(code) for code in range(0x32400) if unicodedata.category(chr(code)) not in ("Cn", "Cs", "Co")]
    chance = random.Random(0)
    texts = [f"a{character}b" for character in assigned] + [
        "".join(chance.choices(assigned[:9000], k=9)) for _ in range(5000)
    ]
    lower = pc.replace_substring(pc.utf8_lower(pc.utf8_normalize(pa.array(texts), "NFKC")), "ς", "σ")
    spaced = pc.replace_substring_regex(lower, r"[\p{Han}\p{Hiragana}\p{Katakana}]", r" \0 ")
    released = pc.replace_substring_regex(spaced, r"[^\p{L}\p{M}\p{N}]+", " ").to_pylist()
    assert [text for text, words in zip(texts, released, strict=True) if prose.words(text) != words.split()] == []

"""README.md, dataset.json and signature.json as editors save them."""

from __future__ import annotations

import pytest

from polyshare.core import api
from polyshare.core.domain.card import Card
from polyshare.errors import Invalid

CARD = "---\nlicense: mit\nlanguage: no\nversion: 1.10\ntags:\n- tabular\n- café\nconfigs:\n- name: a\n---\n# Parcels\n"
MARKED = ["utf-8-sig", "utf-16"]


@pytest.mark.parametrize("encoding", ["utf-8", *MARKED])
@pytest.mark.parametrize("newline", ["\n", "\r\n", " \n"])
def test_front_matter_becomes_fields(encoding: str, newline: str) -> None:
    card = Card.read(CARD.replace("\n", newline).encode(encoding))
    assert card.fields == {"licence": "mit", "language": "no", "version": "1.10", "tags": "tabular, café"}
    assert card.markdown.strip() == "# Parcels"


def test_card_in_another_character_set_shows_which_letters_are_unknown() -> None:
    assert Card.read("# Třebíč".encode("cp1250")).markdown == "# T\ufffdeb\ufffd\ufffd"


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("---\nA rule above.\n\n---\n", ""),
        ("\n---\nlicense: mit\ntitle: a: b\n---\n", "line 4"),
        ("---\nlicense: mit\n", "no line --- ends it"),
        ("---\na: &a [x]\nb: [*a, *a]\n---\n", "aliases"),
        ("---\na: " + "[" * 1000 + "\n---\n", "nests"),
    ],
    ids=range(5),
)
def test_anything_else_stays_markdown(text: str, problem: str) -> None:
    card = Card.read(text.encode())
    assert (card.markdown, card.fields, bool(card.problem)) == (text, {}, bool(problem))
    assert problem in card.problem


@pytest.mark.parametrize(("line", "advice"), [(b"// note", "no comments"), (b'"name": "\xc5"', "save it as UTF-8")])
def test_invalid_json_names_line_and_cause(line: bytes, advice: str) -> None:
    with pytest.raises(Invalid, match=f"line 2.*{advice}"):
        api.decode(b"{\n%b}" % line, api.Registration)

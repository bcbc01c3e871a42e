"""README.md, dataset.json and signature.json as editors save them."""

from __future__ import annotations

from pathlib import Path

import pytest

from harness.worlds.world import ALICE, World
from polyshare.core import api
from polyshare.core.domain.card import Card
from polyshare.core.domain.metadata import Metadata
from polyshare.errors import Invalid
from polyshare.registry.operations.reading.listing import listing
from polyshare.runner.translation.model_search import framework_of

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


def test_card_adds_metadata_unless_the_registrant_set_or_signed_it() -> None:
    world = World()

    def sealed(**metadata: str) -> dict[str, object]:
        asset = world.imported({"README.md": CARD.encode()}, name="a", metadata=metadata)
        return dict(Metadata.from_json(world.get("fetch_asset", f"/{asset.id}").metadata).values())

    assert sealed().items() >= {"licence": "mit", "tags": "tabular, café", "version": 1}.items()
    assert "licence" not in sealed(license="other")
    assert "tags" not in sealed(signature="AAAA")


@pytest.mark.parametrize("encoding", MARKED)
def test_inbox_reads_marker_and_card_with_byte_order_marks(encoding: str) -> None:
    world = World()
    marker = '{"metadata": {"town": "Århus"}}'.encode(encoding)
    world.drop("acme/parcels/", {"README.md": CARD.encode(encoding)}, marker)
    world.settle(sweeps=3)
    assert [one.name for one in listing(world.ports, ALICE, where=["town=Århus", "licence=mit"]).assets] == ["parcels"]


@pytest.mark.parametrize("encoding", MARKED)
def test_signature_with_a_byte_order_mark(encoding: str, tmp_path: Path) -> None:
    (tmp_path / "signature.json").write_text('{"framework": "jax", "model": "model.py"}', encoding)
    (tmp_path / "model.py").write_text("def apply(parameters, x): return x")
    assert framework_of(tmp_path) == "jax"


@pytest.mark.parametrize(("line", "advice"), [(b"// note", "no comments"), (b'"name": "\xc5"', "save it as UTF-8")])
def test_invalid_json_names_line_and_cause(line: bytes, advice: str) -> None:
    with pytest.raises(Invalid, match=f"line 2.*{advice}"):
        api.decode(b"{\n%b}" % line, api.Registration)

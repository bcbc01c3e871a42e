"""An asset's README.md on its page."""

from __future__ import annotations

from collections.abc import Container
from html import escape

from polyshare.context import Ports
from polyshare.domain.assets import Caller
from polyshare.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card
from polyshare.operations.reading.fetch_asset import read_file

_SHOWN = 32 * 1024  # characters of Markdown


def card_html(ports: Ports, caller: Caller, asset: str, paths: Container[str]) -> str:
    """HTML of the card's fields and text, without any HTML or unsafe links that it contains; empty without a card."""
    path = next((name for name in CARD_NAMES if name in paths), None)
    if path is None:
        return ""
    # Imported on first use, so that functions start faster.
    from markdown_it import MarkdownIt

    card = Card.read(read_file(ports, caller, asset, path, limit=MAX_CARD_BYTES))
    fields = "".join(
        f"<dt>{escape(name.replace('_', ' '))}</dt><dd>{escape(value)}</dd>" for name, value in card.fields.items()
    )
    problem = card.problem and f'<p class="bad">{escape(card.problem)}</p>'
    text = MarkdownIt("commonmark", {"html": False}).enable("table").disable("image").render(card.markdown[:_SHOWN])
    if len(card.markdown) > _SHOWN:
        text += f'<p class="quiet">This is only the beginning of {path}. The tab Files has all of it.</p>'
    return problem + str(text) + (fields and f"<dl>{fields}</dl>")

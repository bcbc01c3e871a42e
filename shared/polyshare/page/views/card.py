"""An asset's README.md on its page."""

from __future__ import annotations

import posixpath
import re
from collections.abc import Container
from html import escape
from urllib.parse import quote, unquote

from polyshare.core.domain.assets import Caller
from polyshare.core.domain.card import CARD_NAMES, MAX_CARD_BYTES, Card
from polyshare.registry.context import Ports
from polyshare.registry.operations.reading.fetch_asset import read_file

_SHOWN = 32 * 1024  # characters of Markdown


def card_of(ports: Ports, caller: Caller, asset: str, paths: Container[str]) -> Card | None:
    path = next((name for name in CARD_NAMES if name in paths), None)
    return Card.read(read_file(ports, caller, asset, path, limit=MAX_CARD_BYTES)) if path else None


def card_html(ports: Ports, caller: Caller, asset: str, paths: Container[str]) -> str:
    """HTML of the card's fields and text, without any HTML or unsafe links that it contains; empty without a card."""
    card = card_of(ports, caller, asset, paths)
    if card is None:
        return ""
    # Imported on first use, so that functions start faster.
    from markdown_it import MarkdownIt

    fields = "".join(
        f"<dt>{escape(name.replace('_', ' '))}</dt><dd>{escape(value)}</dd>" for name, value in card.fields.items()
    )
    problem = card.problem and f'<p class="bad">{escape(card.problem)}</p>'
    markdown = MarkdownIt("commonmark", {"html": False}).enable("table").disable("image")
    blocks = markdown.parse(card.markdown[:_SHOWN])
    for link in (token for block in blocks for token in block.children or () if token.type == "link_open"):
        link.attrSet("href", _target(str(link.attrs["href"]), paths))
    text = markdown.renderer.render(blocks, markdown.options, {})
    if len(card.markdown) > _SHOWN:
        text += '<p class="quiet">This is only the beginning of the card. The tab Files has all of it.</p>'
    return problem + str(text) + (fields and f"<dl>{fields}</dl>")


def _target(link: str, paths: Container[str]) -> str:
    """Rewrite a relative link so that it leads to the asset's file, or to the list of a folder's files.

    Other links are unchanged. The page later replaces the prefix `here:` with its own path.
    """
    if link.startswith(("#", "//")) or re.match("[A-Za-z][A-Za-z0-9+.-]*:", link):
        return link
    path = posixpath.normpath(unquote(re.split("[?#]", link)[0])).lstrip("/")
    return f"here:/files/{quote(path)}" if path in paths else f"here:?tab=files&q={quote(path)}"

"""Parses an asset's card: its README.md, with YAML front matter as on the Hugging Face Hub."""

from __future__ import annotations

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field

from polyshare.core.domain.documents import MAX_YAML_BYTES, prose, yaml_mapping
from polyshare.core.domain.metadata import Scalar, check_fields
from polyshare.errors import Invalid

CARD_NAMES = ("README.md", "README.MD", "ReadMe.md", "Readme.md", "readme.md")
MAX_CARD_BYTES = MAX_YAML_BYTES
LISTS = ("licence", "tags", "language", "task_categories")  # fields whose items are separated by commas
_METADATA = (*LISTS, "pretty_name", "description")  # the largest request leaves room for six fields
_OPENING = re.compile(r"\s*---[^\S\n]*\n")
_CLOSING = re.compile(r"^(---|\.\.\.)[^\S\n]*$", re.MULTILINE)
_KEY = re.compile(r"^[ \t]*[\w\"'-]+ *:", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Card:
    """Markdown, and the texts and lists of its front matter. Unreadable front matter stays in the Markdown."""

    markdown: str
    fields: Mapping[str, str] = field(default_factory=dict)
    problem: str = ""

    @classmethod
    def read(cls, data: bytes) -> Card:
        """Read the first MAX_CARD_BYTES of a file."""
        text = prose(data[:MAX_CARD_BYTES])
        opening = _OPENING.match(text)
        closing = _CLOSING.search(text, opening.end()) if opening else None
        front = text[: closing.start()] if closing else text
        if opening is None or not _KEY.search(front):  # --- is also a horizontal rule
            return cls(text)
        try:
            if closing is None:
                raise ValueError(f"no line --- ends it within {MAX_CARD_BYTES // 1024} KiB")
            lines = "\n" * opening[0].count("\n") + front[opening.end() :]  # errors name the file's own lines
            document = yaml_mapping(lines.encode(), typed=False)
        except ValueError as error:
            return cls(text, problem=f"the front matter of README.md can't be read: {error}")
        fields = {field_name(name): _text(value) for name, value in document.items()}
        return cls(text[closing.end() :], {name: value for name, value in fields.items() if value})

    def metadata(self, explicit: Mapping[str, object]) -> dict[str, Scalar]:
        """The fields that become metadata, except those that the registrant set."""
        found: dict[str, Scalar] = {}
        overridden = set(map(field_name, explicit))
        for name in _METADATA:
            if name in self.fields and name not in overridden:
                with suppress(Invalid):  # too long: only the page shows it
                    found |= check_fields({name: self.fields[name]})
        return found


def field_name(name: str) -> str:
    """The spelling of a card's field in metadata."""
    return "licence" if name.lower() == "license" else name.lower()


def _text(value: object) -> str:
    items = value if isinstance(value, list) else [value]
    text = ", ".join(item for item in items if isinstance(item, str) and item not in ("", "null", "~"))
    return " ".join(text.replace("\0", " ").split())

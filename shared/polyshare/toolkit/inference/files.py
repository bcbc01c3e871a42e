"""The files that a user passes to a model."""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path

from polyshare.toolkit.data import layout, sounds
from polyshare.toolkit.data.files import sources
from polyshare.toolkit.data.files.sources import Source
from polyshare.toolkit.data.image_plan import takes_images
from polyshare.toolkit.data.inputs import Reader
from polyshare.toolkit.data.report import ReadingReport, Refused, Topic, listed


@dataclass(frozen=True)
class Given:
    """A file, or the files of a folder or an archive.

    `input` names the model's input that the files are for. If it is empty, they can be for any input.
    """

    name: str
    files: Sequence[Source]
    input: str = ""

    @classmethod
    def at(cls, path: Path, name: str = "", input: str = "") -> Given:
        """Raises Refused if there is no such file or folder."""
        if not os.path.exists(path):  # unlike Path.exists, it accepts a name that is too long
            raise Refused(f"there is no file or folder {str(path)[:300]}")
        name = name or path.resolve().name
        return cls(name, sources.find_sources(path, name), input)

    @classmethod
    def in_memory(cls, name: str, content: bytes) -> Given:
        return cls(name, sources.of_bytes(name, content))

    def with_data(self, reader: Reader) -> list[Source]:
        """The files that have data for a model without a preprocessor. Raises Refused if there are none."""
        found = layout.chosen(self.files, reader.options)
        if len(found) > 1 and not reader.options.files:
            images = [one for one in found if one.suffix in layout.IMAGES]
            tables = {one for files in layout.find_tables(found, ReadingReport()).values() for one in files}
            rows = [one for one in found if one in tables or one.suffix == ".npy"]
            recordings = [one for one in found if one.suffix in sounds.SUFFIXES]
            preferred = images if takes_images(reader.inputs) else rows
            # If the chosen files don't suit the model, the loader explains why.
            found = (reader.sound and recordings) or preferred or rows or images or recordings
        if not found:
            raise Refused(f"{self.name} has no files that the model takes")
        if any(one.suffix in layout.IMAGES for one in found):
            require(["PIL"])
        if any(one.suffix in sounds.SUFFIXES for one in found):
            require(["soundfile", "soxr"])
        if unused := sorted(one.name for one in set(self.files) - set(found)):
            reader.report.add(Topic.UNUSED, listed(unused))
        return found


def require(modules: Iterable[str]) -> None:
    """Raise Refused unless these optional libraries for texts, images and sounds are installed."""
    if missing := sorted({name for name in modules if importlib.util.find_spec(name) is None}):
        advice = "install polyshare with its extra 'pretrained', as in docs/install.md"
        raise Refused(f"the model's input needs {', '.join(missing)}: {advice}")

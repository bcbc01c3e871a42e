"""Handles a folder that a user has fetched, edited, and now registers as the next version of its asset."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from polyshare.client.calls.endpoint import Endpoint, segment
from polyshare.client.files import working_copy
from polyshare.client.files.download import open_listing
from polyshare.client.files.lock import locked
from polyshare.core.api import AssetDocument, Registered
from polyshare.core.disk.folder import LocalSource
from polyshare.core.disk.progress import Progress
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.selection import Selection, is_left_out
from polyshare.errors import Conflict, PolyshareError
from polyshare.verify.document import DOCUMENT, content_of, has_incomplete_files


@dataclass(frozen=True, slots=True)
class Edited:
    """A folder to register, and the document of the version that was fetched into it, if any."""

    folder: Path
    document: AssetDocument | None

    @classmethod
    def read(cls, folder: Path) -> Edited:
        """Read the folder's document, if it has one. Raises Conflict if a download into the folder is unfinished."""
        if folder.is_dir() and has_incomplete_files(folder):
            raise Conflict(f"a download into {folder} is unfinished: fetch again, or remove its .polyshare-partial")
        return cls(folder, working_copy.read(folder))

    def origins(self, paths: Iterable[str]) -> list[str]:
        """The ids of the assets that were fetched into this folder, a folder above it, or a subfolder among `paths`."""
        inner = (path.removesuffix(DOCUMENT) for path in paths if path.endswith(f"/{DOCUMENT}"))
        documents = filter(None, (working_copy.read(self.folder / folder) for folder in inner))
        return list(dict.fromkeys(filter(None, (self._origin(), *(document.id for document in documents)))))

    def _origin(self) -> str | None:
        if self.document is not None:
            return self.document.id
        path = self.folder.resolve()
        for folder in path.parents:
            if document := working_copy.read(folder):
                inner = f"{path.relative_to(folder).as_posix()}/"
                is_listed = any(f"{file.path}/".startswith(inner) for file in working_copy.files(folder, document))
                return document.id if is_listed else None
        return None

    def selection(self, selection: Selection) -> Selection:
        """The selection, extended so that it keeps the hidden and temporary files that the fetched version has."""
        listed = working_copy.files(self.folder, self.document) if self.document else ()
        names = [file.path.split("/") for file in listed if is_left_out(file.path)]
        known = frozenset("/".join(parts[:end]) for parts in names for end in range(1, len(parts) + 1))
        return replace(selection, known=known)

    def name(self, kind: str, organisation: str | None) -> str | None:
        """The default name of the registration."""
        if self.document is None or (self.document.kind, self.document.organisation) != (kind, organisation):
            return None
        return self.document.name

    def version_of(self, organisation: str | None, name: str | None) -> AssetDocument | None:
        """The folder's document if it describes a version of this name; otherwise None."""
        return self.document if self._is_named(organisation, name) else None

    def check_complete(self, organisation: str | None, name: str | None) -> None:
        """Raises Conflict if the next version would lack files only because they were never fetched."""
        content = content_of(self.document) if self.document and self._is_named(organisation, name) else None
        if content is not None and len(content.files) < (content.total or 0):
            raise Conflict(
                f"{self.folder} has only {len(content.files)} of the {content.total} files of {name}: "
                f"fetch the others, or remove its {DOCUMENT} to register only these"
            )

    def previous(self, endpoint: Endpoint, organisation: str | None, name: str) -> tuple[str, Iterator[ListedFile]]:
        """The id and the files of the fetched version, or else of the newest one. Raises NotFound."""
        if self.document and self._is_named(organisation, name):
            return self.document.id, iter(working_copy.files(self.folder, self.document))
        newest = endpoint.call("GET", "fetch_asset", segment(f"{organisation}/{name}"), AssetDocument)
        return newest.id, iter(open_listing(endpoint, newest))

    def advance(
        self,
        registered: Registered,
        sources: Sequence[LocalSource],
        read: Callable[[str], AssetDocument],
        progress: Progress,
    ) -> None:
        """Make the folder a copy of the new version, so that it verifies and can be updated."""
        if self.document is None or not self._is_named(registered.organisation, registered.name):
            return
        fetched = self.document.version
        try:
            document = read(registered.id)
            # Only an asset with packs (archives of small files) uploads a separate list of its files. For any other
            # asset, the document lists the files, and `save` ignores the empty list.
            listed = next((source.file for source in sources if source.path == LIST), os.devnull)
            with locked(self.folder, progress) as partial, open(listed, "rb") as file:
                working_copy.save(self.folder, document, FileList.read(file), partial)
        except (PolyshareError, OSError) as error:
            progress.note(
                f"{self.folder / DOCUMENT} still describes version {fetched}; fetch again to renew it: {error}"
            )

    def _is_named(self, organisation: str | None, name: str | None) -> bool:
        known = self.document
        return (
            known is not None and name is not None and name == known.name and organisation in (None, known.organisation)
        )

"""Reads and writes the document of a delivery, and compares the delivery's files with it.

A *delivery* is a folder that carries a model and its translation to another site, each in a subfolder. Its document can
also have *recalls*: proofs that earlier versions are revoked.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path

import msgspec

from polyshare.core.api import AssetDocument, Delivered, Delivery, Imported
from polyshare.core.disk.progress import Progress
from polyshare.core.domain import decoding
from polyshare.core.domain.changes import Changes
from polyshare.core.domain.delivery import DELIVERY, LICENCES, MODEL_FOLDER, ONNX_FOLDER
from polyshare.core.domain.inheritance import merged
from polyshare.core.domain.listing import FileList, ListedFile
from polyshare.core.domain.manifest import Manifest
from polyshare.core.domain.metadata import Metadata, Scalar
from polyshare.core.domain.selection import few
from polyshare.errors import Conflict, Invalid, Mismatch, Undecided
from polyshare.verify.checks.local_files import LocalFiles, compare_folder
from polyshare.verify.checks.report import Check, CheckName, Outcome
from polyshare.verify.document import DOCUMENT, content_of, manifest_of, refuse_duplicate_keys

LARGEST_DELIVERY = 24 * 1024 * 1024  # bytes of the document, which must fit into a request
_DESCRIBING = *LICENCES, "description", "tags", "framework"


def is_delivery(folder: Path) -> bool:
    """Whether a folder is a delivery. A fetched folder never is, even if its asset consists of a delivery's files."""
    return (folder / DELIVERY).is_file() and not (folder / DOCUMENT).exists()


def read_delivery(folder: Path) -> Delivery:
    """Raises Undecided if the file can't be read, and Invalid if it is malformed."""
    try:
        with (folder / DELIVERY).open("rb") as file:
            return decode_delivery(file.read(LARGEST_DELIVERY + 1))
    except OSError as error:
        raise Undecided(f"{folder / DELIVERY} can't be read: {error.strerror}") from error


def decode_delivery(data: bytes) -> Delivery:
    """Raises Invalid."""
    if len(data) > LARGEST_DELIVERY:
        raise Invalid(f"{DELIVERY} has more than {LARGEST_DELIVERY:,} bytes")
    try:
        refuse_duplicate_keys(data)
        delivery = decoding.decode(data, Delivery)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        raise Invalid(f"{DELIVERY} is damaged, so write the delivery again into a new folder: {error}") from error
    if delivery.delivered is None and not delivery.recalls:
        raise Invalid(f"{DELIVERY} has neither a model nor a recall")
    return delivery


def encode_delivery(delivery: Delivery) -> bytes:
    return msgspec.json.format(msgspec.json.encode(delivery, order="sorted"), indent=2) + b"\n"


def documents_of(delivered: Delivered) -> dict[str, AssetDocument]:
    """The documents of the model and of the translation, by the names of their folders."""
    return {MODEL_FOLDER: delivered.model, ONNX_FOLDER: delivered.translation}


def compare_folders(folder: Path, delivered: Delivered, progress: Progress) -> list[LocalFiles]:
    """The checks of the model's files, and of the translation's."""
    model, translation = (_compare(folder / name, one, progress) for name, one in documents_of(delivered).items())
    if problem := why_other_entries(folder):
        model = replace(model, checks=[Check(CheckName.FILES, Outcome.REFUTED, problem), *model.checks])
    return [model, translation]


def why_other_entries(folder: Path) -> str:
    """An error message if a delivery's folder has entries besides its document and its two subfolders; else ""."""
    others = sorted({entry.name for entry in folder.iterdir()} - {DELIVERY, MODEL_FOLDER, ONNX_FOLDER})
    return f"not files of the delivery: {few(others)}; remove them" if others else ""


def check_manifest(document: AssetDocument, manifest: Manifest, folder: str) -> None:
    """Raise Mismatch unless the manifest has an asset's files.

    A manifest of packs (archives of small files) always passes, because only their list can show their content.
    """
    content = content_of(document)
    assert content is not None
    if manifest.is_packed or manifest.content_root.hex() == content.root:
        return
    expected = manifest_of(content.files)
    if not expected.is_packed:
        check_same_files(FileList.of(expected), FileList.of(manifest), folder)
    raise Mismatch(f"nothing was imported: the folder {folder} has other files than the delivery")


def check_same_files(expected: Iterable[ListedFile], found: Iterable[ListedFile], folder: str) -> None:
    """Raises Mismatch, which names the files that differ."""
    before, after = ({f"{folder}/{file.path}": file.sha256 for file in files} for files in (expected, found))
    changes = Changes.between(before, after)
    differing = {"changed": changes.changed, "missing": changes.removed, "added": changes.added}
    if problems := [f"{how}: {few(paths)}" for how, paths in differing.items() if paths]:
        raise Mismatch(f"nothing was imported, because files of the delivery are {'; '.join(problems)}")


@contextmanager
def naming_recalls(found: Imported) -> Iterator[None]:
    """Add the applied recalls to an error of the block. An import applies them first, even if it refuses the rest."""
    try:
        yield
    except (Conflict, Invalid, Mismatch) as error:
        if not found.recalled and not found.recalled_unlisted:
            raise
        revoked = few(found.recalled) or "imports that you can't read"
        raise type(error)(
            *error.message.split("\n"), f"Its recalls hold all the same, so these are revoked: {revoked}"
        ) from error


def inherited_metadata(model: AssetDocument, explicit: Mapping[str, Scalar]) -> dict[str, Scalar]:
    """The metadata of an import: the importer's fields, and those that describe the origin's model."""
    sealed = Metadata.from_json(model.metadata).values()
    return merged({name: sealed[name] for name in _DESCRIBING if name in sealed}, explicit)


def _compare(folder: Path, document: AssetDocument, progress: Progress) -> LocalFiles:
    if folder.is_symlink() or not folder.is_dir():
        return LocalFiles(document, [Check(CheckName.FILES, Outcome.REFUTED, f"the folder {folder.name} is missing")])
    found = compare_folder(folder, document, progress)
    return replace(found, checks=[replace(check, detail=f"{folder.name}: {check.detail}") for check in found.checks])

"""Reads and writes a fetched folder's document, polyshare.json, and the separate list of files of a large asset.

They say which files came from the registry. All other files in the folder are the user's own.
"""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from itertools import zip_longest
from pathlib import Path

import msgspec

from polyshare.client.files.lock import locked
from polyshare.client.files.update import Occupied
from polyshare.core.api import AssetDocument
from polyshare.core.disk.progress import Silent
from polyshare.core.domain import decoding
from polyshare.core.domain.listing import FileList, ListedFile, write
from polyshare.core.domain.manifest import LIST
from polyshare.core.domain.trust_root import TrustRoot
from polyshare.errors import Conflict, PolyshareError
from polyshare.verify import LocalFiles, verify_document
from polyshare.verify.checks import ProvenState
from polyshare.verify.document import DOCUMENT, files_of, listed_files
from polyshare.verify.ledger import Header

_BEGUN = "begun-"  # in the folder of incomplete files: the list of a version whose files began to move into place


def read(folder: Path) -> AssetDocument | None:
    """The folder's document, if it has a readable one."""
    try:
        return decoding.decode(_document_bytes(folder), AssetDocument)
    except (msgspec.MsgspecError, UnicodeError, RecursionError):
        return None


def files(folder: Path, document: AssetDocument) -> Sequence[ListedFile]:
    """The files that the folder's document names; none if their list is damaged."""
    with suppress(PolyshareError, OSError):
        return listed_files(document, folder)
    return ()


def save(folder: Path, document: AssetDocument, listing: FileList, partial: Path) -> None:
    """Write the document, and the list of files if it needs one."""
    temporary = partial / f"list-{os.urandom(4).hex()}"
    if not _needs_list(document) and _needs_list(read(folder)):
        (folder / LIST).unlink(missing_ok=True)
    if _needs_list(document) and not _has_list(folder, listing):
        with temporary.open("wb") as target:
            write(listing, target)
        temporary.replace(folder / LIST)
    _write(folder, document, partial)


def renew_proof(folder: Path, document: AssetDocument) -> None:
    """If the folder has this version, save its current proof there, so that offline checks see a revocation."""
    saved = read(folder)
    if saved is None or saved.id != document.id or document.proof is None:
        return
    renewed = msgspec.structs.replace(saved, revoked=document.revoked, lineage=document.lineage, proof=document.proof)
    with suppress(OSError), locked(folder, Silent()) as partial:  # the folder can be read-only
        _write(folder, renewed, partial)


def _write(folder: Path, document: AssetDocument, partial: Path) -> None:
    temporary = partial / f"document-{os.urandom(4).hex()}"
    temporary.write_bytes(msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n")
    temporary.replace(folder / DOCUMENT)


def is_saved(folder: Path, document: AssetDocument, listing: FileList, trust_root: TrustRoot | None) -> bool:
    """Whether the folder's document already has all facts of `document`. A proof from a later block is no new fact."""
    saved = read(folder)
    if saved is None or _without_proof(saved) != _without_proof(document):
        return False
    if _needs_list(document) and not _has_list(folder, listing):
        return False
    return document.proof in (None, saved.proof) or _findings(saved, trust_root) == _findings(document, trust_root)


def is_version(one: AssetDocument | None, other: AssetDocument) -> bool:
    """Whether both have the same name, or are the same asset."""
    return one is not None and (one.organisation, one.name or one.id) == (other.organisation, other.name or other.id)


def check_owner(folder: Path, document: AssetDocument) -> None:
    """Raises Conflict if the folder has another asset."""
    if (other := _asset_of(folder)) not in (None, document.id):
        raise Occupied(_advice(f"{folder} contains asset {other}"), paths=[DOCUMENT])


def overwritten_by_save(
    folder: Path, document: AssetDocument, listing: FileList, is_registered: Callable[[str], bool], force: bool
) -> list[str]:
    """The files that `save` would overwrite, although the registry can't bring them back.

    Raises Conflict if there are any, unless `force`.
    """
    before, problems = read(folder), dict[str, str]()
    if problem := _document_problem(folder, before, document, is_registered):
        problems[DOCUMENT] = problem
    if _needs_list(document) and os.path.lexists(folder / LIST) and not _has_list(folder, listing):
        is_fetched = _needs_list(before) and not (folder / LIST).is_symlink()
        if not is_fetched:
            problems[LIST] = f"{folder / LIST} is a symbolic link, or the list of another asset"
    for name, problem in problems.items():
        if (folder / name).is_dir():
            raise Conflict(f"your files are where the asset has a file: move {name} from {folder}")
        if not force:
            raise Occupied(_advice(problem), paths=list(problems))
    return list(problems)


def _document_problem(
    folder: Path, before: AssetDocument | None, document: AssetDocument, is_registered: Callable[[str], bool]
) -> str | None:
    """The reason why `document` must not replace the folder's document, if there is one."""
    if not os.path.lexists(folder / DOCUMENT):
        return None
    asset = _asset_of(folder)
    if asset is None or (folder / DOCUMENT).is_symlink():
        return f"{folder / DOCUMENT} is a symbolic link, or not the document of an asset"
    if asset == document.id:
        return None
    if not is_version(before, document):
        named = f" ({before.organisation}/{before.name})" if before and before.name else ""
        return f"{folder} contains asset {asset}{named}, whose files would stay among the new ones"
    if not is_registered(asset):
        return f"{folder} may be the only copy of asset {asset}, which this registry doesn't have or doesn't show you"
    return None


def begin(partial: Path, document: AssetDocument, wanted: Iterable[ListedFile]) -> None:
    """Record that the folder can have these files from now on, in case the update is interrupted."""
    temporary = partial / f"list-{os.urandom(4).hex()}"
    with temporary.open("wb") as begun:
        write(wanted, begun)
    temporary.replace(partial / f"{_BEGUN}{document.id}")


def earlier_files(folder: Path, document: AssetDocument, partial: Path) -> list[tuple[str, ListedFile]]:
    """The files of other versions that may be in the folder, each with its asset's id.

    They come from the folder's document, and from the lists of interrupted updates.
    """
    before = read(folder)
    if before is None or not is_version(before, document):
        return []
    found = [(before.id, file) for file in files(folder, before)] if before.id != document.id else []
    for path in partial.glob(f"{_BEGUN}*"):
        with suppress(PolyshareError), path.open("rb") as begun:
            found += [(path.name.removeprefix(_BEGUN), file) for file in FileList.read(begun)]
    return found


def _document_bytes(folder: Path) -> bytes:
    with suppress(OSError):
        if (folder / DOCUMENT).is_file():
            return (folder / DOCUMENT).read_bytes()
    return b""


def _asset_of(folder: Path) -> str | None:
    """The id in the folder's document. It reads no other field, so any form of the document will do."""
    try:
        return str(json.loads(_document_bytes(folder))["id"])
    except (ValueError, KeyError, TypeError, RecursionError):
        return None


def _advice(problem: str) -> str:
    return f"{problem}: choose another folder (-o), or fetch into it anyway (--force)"


def _needs_list(document: AssetDocument | None) -> bool:
    return document is not None and any(file.path == LIST for file in files_of(document))


def _has_list(folder: Path, listing: FileList) -> bool:
    if not (folder / LIST).is_file():
        return False
    with suppress(PolyshareError, OSError), (folder / LIST).open("rb") as file:
        return all(saved == listed for saved, listed in zip_longest(FileList.read(file), listing))
    return False


def _without_proof(document: AssetDocument) -> AssetDocument:
    return msgspec.structs.replace(document, proof=None)


def _findings(document: AssetDocument, trust_root: TrustRoot | None) -> object:
    """The findings of a document's own proof, for comparisons. Without a trust root, only the next version counts."""
    if document.proof is None:
        return None
    with suppress(PolyshareError):
        state = ProvenState(document.proof, Header(document.proof.block.header))
        successor = state.successor(bytes.fromhex(document.address[2:]))
        report = verify_document(LocalFiles(document, ()), trust_root, allow_revoked=True)
        return successor, report.vouched, [(check.name, check.outcome) for check in report.checks]
    return None

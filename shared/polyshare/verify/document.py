"""Reads an asset's *document*: the file polyshare.json, which has its list of files, its metadata and its proof.

*Sealed* metadata are the fields whose hash is on the ledger. Many small files are stored in *packs*, and are then
listed in a separate file beside the document.
"""

from __future__ import annotations

import json
import shlex
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from polyshare.core.api import AssetDocument, ContentDocument, FileDocument, FileProof, Relative
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.delivery import ORIGIN_TRUST
from polyshare.core.domain.hashing import Digest
from polyshare.core.domain.job_request import TRAINING_SCHEMA, JobRequest, read_request
from polyshare.core.domain.like import limit_fields, portable_parameters
from polyshare.core.domain.listing import Contents, FileList, ListedFile
from polyshare.core.domain.manifest import LIST, Entry, Manifest
from polyshare.core.domain.metadata import DATA_REPORT, SCORED_ON, Metadata
from polyshare.core.domain.saved import RESUMED
from polyshare.core.domain.scores import CLASS
from polyshare.core.domain.signature import (
    ARGUMENTS_FIELD,
    FIELD,
    SEED_FIELD,
    arguments_digest,
    signing_key,
    statement,
    training_root,
)
from polyshare.core.domain.tree import Tree, check
from polyshare.core.earlier import reports
from polyshare.core.earlier.format_1 import FORMER_ADDRESS
from polyshare.errors import Invalid, Mismatch
from polyshare.toolkit.reports import StoredReport

DOCUMENT = "polyshare.json"
PARTIAL = ".polyshare-partial"  # folder of incomplete downloads
_SCORED_ON = "scored on"
LOCK = "lock"  # a file in the folder PARTIAL


def refuse_duplicate_keys(data: bytes) -> None:
    """Raises ValueError if a JSON object has a key twice: another parser could use the value that was not checked."""

    def check_keys(pairs: list[tuple[str, object]]) -> None:
        if len(dict(pairs)) < len(pairs):
            ((key, _),) = Counter(key for key, _ in pairs).most_common(1)
            raise ValueError(f"duplicate key {json.dumps(key[:50])}")

    json.loads(data, object_pairs_hook=check_keys)


def files_of(document: AssetDocument, part: str = "main") -> list[FileDocument]:
    """The files of one part of an asset: `main`, `source` (the training code) or `report`."""
    if part == "source":
        return document.source
    if part == "report":
        return document.report
    content = content_of(document)
    return content.files if content is not None else []


def content_of(document: AssetDocument) -> ContentDocument | None:
    """The files that the asset consists of: a job's result, or what was registered."""
    return document.result.content if document.result is not None else document.content


def sealed_count(document: AssetDocument) -> int | None:
    """The number of the asset's files in its sealed metadata. The Merkle proof of a file does not prove it."""
    try:
        count = Metadata.from_json((document.result or document).metadata).values().get("files")
    except Invalid:
        return None
    return int(count) if isinstance(count, (int, float)) else None


def manifest_of(files: Sequence[FileDocument]) -> Manifest:
    """Raises Invalid for unsafe paths and malformed digests."""
    return Manifest.of(_entry(file) for file in files)


def check_content(content: ContentDocument) -> None:
    """Raises Mismatch or Invalid unless the listed files belong to the content root.

    If they are in packs, the root is that of the list beside the document: see `check_listing`.
    """
    if content.total is None:
        manifest = manifest_of(content.files)
        if not manifest.is_packed and manifest.content_root.hex() != content.root:
            raise Mismatch("the document's file list does not hash to its content root")
        return
    for file, proof in zip(content.files, content.proofs, strict=True):
        hashes = [bytes.fromhex(one) for one in proof.hashes]
        check(_entry(file).leaf, proof.index, content.total, hashes, bytes.fromhex(content.root))


def check_listing(document: AssetDocument, listing: FileList) -> Contents:
    """Raises Mismatch or Invalid unless this is the list of an asset's files, if they are in packs."""
    content = content_of(document)
    assert content is not None
    contents = Contents.of(manifest_of(content.files), listing)
    if contents.root.hex() != content.root:
        raise Mismatch(f"{LIST} does not hash to the content root")
    return contents


def listed_files(document: AssetDocument, folder: Path) -> Sequence[ListedFile]:
    """The files of an asset: in the document, or in the list beside it."""
    manifest = manifest_of(files_of(document))
    if not manifest.is_packed:
        return list(FileList.of(manifest))
    with (folder / LIST).open("rb") as file:
        files = list(FileList.read(file))
    check_listing(document, FileList(files.__iter__))
    return files


def has_incomplete_files(folder: Path) -> bool:
    """Whether a download into the folder is unfinished. Another process's lock, which is empty, does not count."""
    try:
        return any(path.name != LOCK or path.lstat().st_size for path in (folder / PARTIAL).iterdir())
    except OSError as error:
        return not isinstance(error, FileNotFoundError)


def only(document: AssetDocument, listing: FileList, wanted: Callable[[str], bool]) -> AssetDocument:
    """A document that lists only some of the files, with a proof for each. Raises Invalid if there are none."""
    content = content_of(document)
    if content is None or content.total is not None:
        raise Invalid(f"{document.id} has no complete list of files")
    tree = Tree(file.leaf for file in listing)
    chosen = [(index, file) for index, file in enumerate(listing) if wanted(file.path)]
    if not chosen:
        raise Invalid(f"{document.id} has none of these files: polyshare show {document.id} --files lists them")
    part = msgspec.structs.replace(
        content,
        files=[FileDocument(file.path, file.size, f"sha256:{file.sha256}", file.parts_root) for _, file in chosen],
        total=len(tree),
        proofs=[FileProof(index, [one.hex() for one in tree.prove(index)]) for index, _ in chosen],
    )
    if document.result is not None:
        return msgspec.structs.replace(document, result=msgspec.structs.replace(document.result, content=part))
    return msgspec.structs.replace(document, content=part)


def signed_by(document: AssetDocument) -> bytes | None:
    """The Ed25519 key of a registrant who signed. Raises Invalid, or Mismatch if the signature is of something else."""
    sealed = Metadata.from_json(document.metadata).values()
    signature = sealed.get(FIELD)
    if not isinstance(signature, str) or FORMER_ADDRESS in sealed:  # of a migrated asset, it is a field like any other
        return None
    if document.request is not None:
        if sealed.get(ARGUMENTS_FIELD) != arguments_digest(document.request.request.get("arguments")):
            raise Mismatch("the registrant signed other arguments")
        if SEED_FIELD in sealed and sealed[SEED_FIELD] != document.request.request.get("seed"):
            raise Mismatch("the registrant signed another seed")
        root = training_root(document.request.request)
    elif document.content is not None:
        root = bytes.fromhex(document.content.root)
    else:
        return None
    return signing_key(signature, statement(document.kind, document.organisation, document.name, sealed, root))


class InputAsset(NamedTuple):
    """An asset that another one was made from."""

    role: str
    address: str
    relative: Relative | None  # None if the lineage leaves it out

    @property
    def id(self) -> str | None:
        """None if the document's reader can't read the asset."""
        return self.relative.id if self.relative else None


def inputs_of(document: AssetDocument) -> list[InputAsset]:
    """The assets that this one was made from, in the record's order. Empty if the lineage lacks the asset itself."""
    known = {relative.address: relative for relative in document.lineage}
    own = known.get(document.address)
    if own is None:
        return []
    return [InputAsset(role, address, known.get(address)) for role, address in zip(own.roles, own.parents, strict=True)]


def facts(document: AssetDocument) -> dict[str, Any]:
    """A model's parameters, inputs, metrics and sizes, to compare it with others."""
    request = document.request.request if document.request else {}
    found = {f"parameter {name}": value for name, value in sorted(request.get("parameters", {}).items())}
    if arguments := arguments_of(document):
        found["arguments"] = arguments
    if "environment" in request:
        found["environment"] = str(request["environment"]).partition("@")[0]
    for role, address, parent in inputs_of(document):
        found[f"input {role}"] = reference_of(parent) if parent and parent.name else address
    if document.request is not None and document.result is None:
        return found  # without a result, the metadata has only the fields of the registration
    sealed = Metadata.from_json(document.result.metadata if document.result else document.metadata).values()
    hidden = (FIELD, DATA_REPORT, SCORED_ON) if document.result else (FIELD, ORIGIN_TRUST)
    if rows := scored_on(document):
        found[_SCORED_ON] = rows
    shown = [name for name in sorted(sealed) if name not in hidden and not name.startswith(CLASS)]
    return found | {name.replace("_", " "): sealed[name] for name in shown}


def arguments_of(document: AssetDocument) -> str:
    """The literal arguments of a training, as one writes them in a shell. Empty if it has none."""
    arguments = document.request.request.get("arguments") if document.request else None
    return shlex.join(map(str, arguments)) if isinstance(arguments, list) else ""


def side_by_side(columns: Sequence[Mapping[str, Any]]) -> list[tuple[str, list[Any]]]:
    """The `facts` in which assets differ, with the value of each asset. Scores keep their baseline and their rows."""
    names = dict.fromkeys(name for column in columns for name in column)
    rows = {name: [column.get(name, "–") for column in columns] for name in names}
    shown = {name for name, values in rows.items() if len(set(map(repr, values))) > 1}
    if scores := [name for name in shown if name.startswith("metric ")]:
        shown |= {_SCORED_ON, *(f"{name} baseline" for name in scores)}
    return [(name, values) for name, values in rows.items() if name in shown]


def job_request_of(document: AssetDocument) -> JobRequest | None:
    """The request of the job that made an asset, if there is one."""
    return read_request(document.request.request) if document.request else None


def training_of(document: AssetDocument) -> dict[str, Any]:
    """The fields of api.RegisterModel that repeat a model's training, except its source. Raises Invalid.

    `inputs` has the dataset too, and None for an input that the document's reader can't read. A model that it resumed
    from is no such input: the repeated training starts at the beginning. The limits include the `default_limits`, and
    the parameters lack those that depend on the repetition's data: see polyshare.core.domain.like.
    """
    request = job_request_of(document)
    if request is None or request["schema"] != TRAINING_SCHEMA:
        raise Invalid(f"{document.id} was not trained here: only the training of such a model can be repeated")
    return {
        "inputs": {one.role: one.id for one in inputs_of(document) if one.role != RESUMED},
        "image": request["environment"],
        "parameters": portable_parameters(request),
        "program": request["program"] or "train.py",
        "arguments": request.get("arguments", []),
        "observe": request.get("observe", True),
        "seed": request.get("seed"),
        "gpu_type": request.get("gpu_type"),
        **request.get("translation", {}),
        **limit_fields(request["limits"]),
    }


def scored_on(document: AssetDocument) -> str:
    """The rows on which a built-in trainer measured a model's scores; empty for other assets."""
    sealed = Metadata.from_json(document.result.metadata).values() if document.result else {}
    return str(sealed.get(SCORED_ON) or reports.scored_on(data_report(document)))


def data_report(document: AssetDocument) -> StoredReport:
    """How a training read its data. The report of other assets is empty."""
    sealed = Metadata.from_json(document.result.metadata).values() if document.result else {}
    return StoredReport(str(sealed.get(DATA_REPORT, "")))


def _entry(file: FileDocument) -> Entry:
    return Entry(file.path, Digest.parse(file.digest, file.size, file.parts_root))

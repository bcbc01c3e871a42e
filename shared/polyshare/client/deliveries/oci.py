"""Writes a delivery as an OCI image layout (github.com/opencontainers/image-spec), with its folder at /models.

Equal folders give equal bytes. The layers are not compressed, because weights hardly shrink, and compressed bytes
depend on the library's version. The document has the last layer, so a newer proof changes only that small one.
"""

from __future__ import annotations

import hashlib
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Any

import rfc8785

from polyshare.client.deliveries.recognition import IMAGE_MARK
from polyshare.core.api import AssetDocument, Delivered
from polyshare.core.disk import tar
from polyshare.core.domain.assets import reference_of
from polyshare.core.domain.delivery import DELIVERY
from polyshare.core.domain.manifest import LIST
from polyshare.errors import Conflict, Mismatch
from polyshare.verify.checks import documents_of
from polyshare.verify.document import files_of, listed_files, manifest_of

_ARCHITECTURES = "amd64", "arm64"
_TAG = "latest"
_ROOT = "models"  # where KServe looks
_INDEX = "application/vnd.oci.image.index.v1+json"
_MANIFEST = "application/vnd.oci.image.manifest.v1+json"
_CONFIG = "application/vnd.oci.image.config.v1+json"
_LAYER = "application/vnd.oci.image.layer.v1.tar"
_PIECE = 1024 * 1024

_Descriptor = dict[str, Any]
_File = tuple[str, str | None]  # its path in the delivery, and the SHA-256 that it must have


def write_layout(folder: Path, delivered: Delivered, layout: Path) -> str:
    """Write the delivery in `folder` as an image in `layout`, and return the digest of the image's index.

    Raises Conflict if `layout` has files, and Mismatch if a file of the delivery has changed.
    """
    with scratch_beside(layout) as draft:
        blobs = draft / "blobs" / "sha256"
        blobs.mkdir(parents=True)
        parts = [_files(folder, name, document) for name, document in documents_of(delivered).items()]
        parts.append([(DELIVERY, None)])
        layers = [_add(blobs, _LAYER, _layer(folder, files)) for files in parts]
        annotations = {"org.opencontainers.image.title": reference_of(delivered.model)}
        manifests = [_add_image(blobs, architecture, layers) for architecture in _ARCHITECTURES]
        index = _add_json(blobs, _INDEX, _index(manifests) | {"annotations": annotations})
        tagged = index | {"annotations": {"org.opencontainers.image.ref.name": _TAG, IMAGE_MARK: "1"}}
        (draft / "index.json").write_bytes(rfc8785.dumps(_index([tagged])))
        (draft / "oci-layout").write_bytes(rfc8785.dumps({"imageLayoutVersion": "1.0.0"}))
        if layout.exists():
            layout.rmdir()
        draft.rename(layout)
    return str(index["digest"])


@contextmanager
def scratch_beside(layout: Path) -> Iterator[Path]:
    """Yield a new temporary folder on the same disk as `layout`. Raises Conflict if `layout` already has files."""
    if layout.exists() and (not layout.is_dir() or any(layout.iterdir())):
        raise Conflict(f"{layout} exists: choose a new folder for the image")
    parent = layout.absolute().parent
    parent.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix=".polyshare-", dir=parent) as scratch:
        folder = Path(scratch, "folder")  # unlike the temporary one, it has the user's usual permissions
        folder.mkdir()
        yield folder


def _files(folder: Path, name: str, document: AssetDocument) -> list[_File]:
    files: list[_File] = [(f"{name}/{file.path}", file.sha256) for file in listed_files(document, folder / name)]
    if manifest_of(files_of(document)).is_packed:
        files.append((f"{name}/{LIST}", None))
    return files


def _layer(folder: Path, files: list[_File]) -> Iterator[bytes]:
    """Yield the bytes of a tar layer. It has entries for the folders too, so that any user can enter them."""
    folders = {above for path, _ in files for above in PurePosixPath(_ROOT, path).parents[:-1]}
    for above in sorted(folders):
        entry = tarfile.TarInfo(str(above))
        entry.type, entry.mode = tarfile.DIRTYPE, 0o755
        yield entry.tobuf(tarfile.PAX_FORMAT)
    for path, _ in files:
        if not (folder / path).is_file():
            raise Mismatch(f"the delivery lacks {path}")
    yield from tar.pieces(
        (f"{_ROOT}/{file[0]}", (folder / file[0]).stat().st_size, _read(folder, *file)) for file in files
    )


def _read(folder: Path, path: str, sha256: str | None) -> Iterator[bytes]:
    digest = hashlib.sha256()
    with (folder / path).open("rb") as file:
        for piece in iter(partial(file.read, _PIECE), b""):
            digest.update(piece)
            yield piece
    if sha256 not in (None, digest.hexdigest()):
        raise Mismatch(f"{path} has changed since the delivery was written")


def _add_image(blobs: Path, architecture: str, layers: list[_Descriptor]) -> _Descriptor:
    platform = {"architecture": architecture, "os": "linux"}
    root = {"type": "layers", "diff_ids": [layer["digest"] for layer in layers]}
    config = _add_json(blobs, _CONFIG, {**platform, "config": {}, "rootfs": root})
    manifest = {"schemaVersion": 2, "mediaType": _MANIFEST, "config": config, "layers": layers}
    return _add_json(blobs, _MANIFEST, manifest) | {"platform": platform}


def _index(manifests: list[_Descriptor]) -> dict[str, Any]:
    return {"schemaVersion": 2, "mediaType": _INDEX, "manifests": manifests}


def _add_json(blobs: Path, media_type: str, document: dict[str, Any]) -> _Descriptor:
    return _add(blobs, media_type, [rfc8785.dumps(document)])


def _add(blobs: Path, media_type: str, pieces: Iterable[bytes]) -> _Descriptor:
    digest = hashlib.sha256()
    with (blobs / "unnamed").open("wb") as blob:
        for piece in pieces:
            digest.update(piece)
            blob.write(piece)
        size = blob.tell()
    (blobs / "unnamed").replace(blobs / digest.hexdigest())
    return {"mediaType": media_type, "digest": f"sha256:{digest.hexdigest()}", "size": size}

"""Recognises a delivery, a model's folder from another registry, among the paths that a user imports.

If a delivery were registered as plain files, it would lose its proofs and the revocations that it reports.
"""

from __future__ import annotations

import tarfile
import zipfile
from contextlib import suppress
from pathlib import Path

from polyshare.core.domain.delivery import DELIVERY, MODEL_FOLDER, ONNX_FOLDER, check_no_delivery
from polyshare.errors import Invalid

IMAGE_MARK = "polyshare.delivery"  # an annotation in the index.json of an OCI layout


def is_meant_as_delivery(path: Path) -> bool:
    """Whether a path is a delivery's document or folder, even a folder that lacks its document."""
    if path.name == DELIVERY or (path / DELIVERY).exists():
        return True
    return (path / MODEL_FOLDER).is_dir() and (path / ONNX_FOLDER / "certificate.json").is_file()


def check_wraps_no_delivery(path: Path) -> None:
    """Raises Invalid for a folder above a delivery, and for an archive or an image of one."""
    if (path / "oci-layout").is_file() and IMAGE_MARK.encode() in (path / "index.json").read_bytes():
        raise Invalid(f"{path} is the image of a delivery: import the folder from polyshare export --as delivery")
    if path.is_dir():
        check_no_delivery(found.as_posix() for found in path.rglob(DELIVERY))
        return
    with suppress(OSError, zipfile.BadZipFile, tarfile.TarError):  # such a file has no delivery
        check_no_delivery(_names_in_archive(path))


def _names_in_archive(file: Path) -> list[str]:
    """Empty for other files, and for compressed tar archives, whose listing takes as long as unpacking."""
    if file.suffix.lower() == ".zip":
        with zipfile.ZipFile(file) as zipped:
            return zipped.namelist()
    if file.suffix.lower() == ".tar":
        with tarfile.open(file, "r:") as archive:
            return archive.getnames()
    return []
